# at: spec
# refused: a run cannot change
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDayRun
metadata: {name: weekly-1, namespace: default}
spec:
  gameDay: weekly
  seed: 1
  endBy: "2026-01-06T12:00:00Z"
  approved: false
  stop: false
  run:
    cluster: shop
    drills:
      - {name: restart, scenario: RestartEveryServer}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDayRun
metadata: {name: weekly-1, namespace: default}
spec:
  gameDay: weekly
  seed: 1
  endBy: "2026-01-06T12:00:00Z"
  approved: false
  stop: false
  run:
    cluster: other
    drills:
      - {name: restart, scenario: RestartEveryServer}
