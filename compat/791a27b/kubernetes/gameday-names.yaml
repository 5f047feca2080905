field-manager: katazuke-gameday
finalizer: mysql.katazuke.dev/game-day
switch-config-map: katazuke-game-days
lease: katazuke-gameday
report-key: report.md
history-suffix: .writes.jsonl
