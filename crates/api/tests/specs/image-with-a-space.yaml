# at: spec.image
# refused: must be a MySQL 8.4 or 9.7 image
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: "mysql 9.7"
  storage: {size: 20Gi}
