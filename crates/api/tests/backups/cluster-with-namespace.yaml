# refused: must be the name of a MySQLCluster
# at: spec.cluster
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLBackup
metadata: {name: before-migration, namespace: default}
spec: {cluster: db/shop}
