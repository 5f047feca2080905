# at: <nil>
# refused: metadata.name: must have at most 50
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, namespace: default}
spec:
  run:
    cluster: shop
    drills:
      - {name: restart, scenario: RestartEveryServer}
