# at: spec.gameDays.blastClassMax
# refused: must be 1 (one replica)
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  gameDays: {blastClassMax: 0}
