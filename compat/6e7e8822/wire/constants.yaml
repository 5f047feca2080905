{backup-received-variable: katazuke_received, backup-stage-donor-busy: waiting for the donor to finish another clone, compare-exit-different: 7,
  proxy-session-attribute: katazuke_session}
