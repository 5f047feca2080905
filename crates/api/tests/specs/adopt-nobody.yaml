# refused: must match the PVC label mysql.katazuke.dev/cluster-uid
# at: spec.adopt.clusterUid
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  adopt: {clusterUid: ""}
