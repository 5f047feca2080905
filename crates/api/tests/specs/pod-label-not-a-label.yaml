# at: spec.podTemplate.labels
# refused: must be valid Kubernetes labels, such as team: payments
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {labels: {team: "a b"}}
