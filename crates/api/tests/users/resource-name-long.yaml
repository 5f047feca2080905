# refused: metadata.name must have at most 200
# at: <nil>
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLUser
metadata: {name: ooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooooo, namespace: default}
spec: {cluster: shop, name: orders}
