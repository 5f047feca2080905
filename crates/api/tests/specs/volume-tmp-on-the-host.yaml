# at: spec.podTemplate.volumes[0]
# refused: tmp must be an emptyDir or ephemeral volume
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate: {volumes: [{name: tmp, hostPath: {path: /mnt/nvme}}]}
