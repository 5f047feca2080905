# at: spec.podTemplate.sidecars[0].name
# refused: must not be mysqld or agent
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {sidecars: [{name: mysqld, image: exporter}]}
