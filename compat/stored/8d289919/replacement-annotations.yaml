apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata:
  name: shop
  uid: third
  annotations:
    mysql.katazuke.dev/replaced: first,second
    mysql.katazuke.dev/restored-volume: third/4
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
