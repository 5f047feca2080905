batch-rows: 1000
database-prefix: katazuke_recovery_
export-file: export
stage-ready: Ready
