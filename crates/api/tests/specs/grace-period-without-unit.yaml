# at: spec.password.gracePeriod
# refused: must be a duration
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  password: {gracePeriod: 600}
