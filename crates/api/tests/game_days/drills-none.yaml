# at: spec.run.drills
# refused: must contain at least one drill
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  run:
    cluster: shop
    drills: []
