# at: spec.historyLimit
# refused: passed and others must be between 1 and 100
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  historyLimit: {passed: 0}
  run:
    cluster: shop
    drills:
      - {name: restart, scenario: RestartEveryServer}
