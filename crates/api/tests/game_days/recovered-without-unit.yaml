# at: spec.run.drills[0].hypothesis.recoveredWithin
# refused: must be a positive duration
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    drills:
      - {name: kill, scenario: KillMysqld, hypothesis: {recoveredWithin: "5"}}
