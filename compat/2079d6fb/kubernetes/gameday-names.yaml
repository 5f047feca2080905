field-manager: katazuke-gameday
finalizer: mysql.katazuke.dev/game-day
history-suffix: .writes.jsonl
lease: katazuke-gameday
report-key: report.md
switch-config-map: katazuke-game-days
