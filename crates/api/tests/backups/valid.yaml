# accepted
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLBackup
metadata: {name: before-migration, namespace: default}
spec: {cluster: shop}
