# at: spec.run.drills[0].name
# refused: must consist of lowercase letters
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    drills:
      - {name: "kill it", scenario: KillMysqld}
