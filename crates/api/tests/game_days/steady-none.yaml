# at: spec.run.steadyFor
# refused: must be a positive duration
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    steadyFor: 0s
    drills:
      - {name: restart, scenario: RestartEveryServer}
