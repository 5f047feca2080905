# at: spec.run.drills[0]
# refused: this scenario requires a duration
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    drills:
      - {name: freeze, scenario: FreezeMysqld}
