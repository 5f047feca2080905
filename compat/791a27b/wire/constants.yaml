archive-exit-failed: 1
archive-exit-no-mysqlbinlog: 3
archive-exit-not-there: 4
fault-variable: KATAZUKE_OPERATOR_FAULTS
fault-config-map: katazuke-operator-faults
fault-allowed: allowed
fault-told: told
fault-asked: asked
no-client-exit: 127
peer-names: [shop-1, shop-1.2]
