archive-exit-failed: 1
archive-exit-no-mysqlbinlog: 3
archive-exit-not-there: 4
backup-exit-permanent: 3
backup-received-variable: katazuke_received
backup-save-changed-columns: KATAZUKE_SAVE_CHANGED_COLUMNS
backup-stage-donor-busy: waiting for the donor to finish another clone
backup-standby-lock: katazuke_standby_primary
backup-status-path: /status
backup-superseded-lock: katazuke_superseded
backup-user: katazuke_backup
compare-exit-different: 7
compare-exit-incomplete: 8
fault-allowed: allowed
fault-asked: asked
fault-config-map: katazuke-operator-faults
fault-told: told
fault-variable: KATAZUKE_OPERATOR_FAULTS
idle-heartbeat-parameter: idleHeartbeat
no-client-exit: 127
peer-names:
- shop-1
- shop-1.2
proxy-forecast-path: /forecast
proxy-session-attribute: katazuke_session
source-channel: katazuke_source
