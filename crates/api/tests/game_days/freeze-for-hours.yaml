# at: spec.run.drills[0].lasts
# refused: must be a positive duration in s or m
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    drills:
      - {name: freeze, scenario: FreezeMysqld, lasts: 31m}
