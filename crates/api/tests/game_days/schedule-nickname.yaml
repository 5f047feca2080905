# at: spec.schedule
# refused: must be a five-field cron expression
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  schedule: "@weekly"
  run:
    cluster: shop
    drills:
      - {name: restart, scenario: RestartEveryServer}
