# at: spec.configMapRef.name
# refused: must be the name of a ConfigMap
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  configMapRef: {name: other/my-cnf}
