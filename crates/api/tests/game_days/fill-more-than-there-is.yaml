# at: spec.run.drills[0].fillPercent
# refused: must be a percentage
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    drills:
      - {name: fill, scenario: FillVolume, lasts: 1m, fillPercent: 101}
