# at: spec.config
# refused: remove rpl_semi_sync_*: managed by Katazuke
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  config: {rpl_semi_sync_master_enabled: "1"}
