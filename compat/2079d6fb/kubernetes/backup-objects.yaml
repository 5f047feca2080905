archiver-deployment:
  kind: Deployment
  metadata:
    labels: {app.kubernetes.io/component: archiver, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke, app.kubernetes.io/name: mysql,
      mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a, velero.io/exclude-from-backup: 'true'}
    name: shop-archiver
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a}
    annotations: {mysql.katazuke.dev/supports-replace: 'true'}
  spec:
    selector:
      matchLabels: {app.kubernetes.io/component: archiver, mysql.katazuke.dev/backup: shop}
    template:
      metadata:
        labels: {app.kubernetes.io/component: archiver, app.kubernetes.io/managed-by: katazuke, mysql.katazuke.dev/backup: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a,
          velero.io/exclude-from-backup: 'true'}
      spec:
        containers:
        - {name: katazuke}
archiver-service:
  kind: Service
  metadata:
    labels: {app.kubernetes.io/component: archiver, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke, app.kubernetes.io/name: mysql,
      mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a}
    name: shop-archiver
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a}
  spec:
    selector: {app.kubernetes.io/component: archiver, mysql.katazuke.dev/backup: shop}
    ports:
    - {name: probes, port: 8080, protocol: TCP, targetPort: probes}
automatic-backup:
  kind: MySQLBackup
  metadata:
    annotations: {mysql.katazuke.dev/trigger: Schedule}
    labels: {app.kubernetes.io/component: backup, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke, app.kubernetes.io/name: mysql,
      mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a}
    name: shop-20261224-0217
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a}
  spec: {cluster: shop}
backup-job:
  kind: Job
  metadata:
    annotations: {mysql.katazuke.dev/backup-uid: 0b5e}
    labels: {app.kubernetes.io/component: backup, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke, app.kubernetes.io/name: mysql,
      mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a, velero.io/exclude-from-backup: 'true'}
    name: shop-backup
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a}
  spec:
    template:
      metadata:
        labels: {app.kubernetes.io/component: backup, app.kubernetes.io/managed-by: katazuke, mysql.katazuke.dev/backup: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a,
          velero.io/exclude-from-backup: 'true'}
      spec:
        containers:
        - {name: katazuke}
restore-job:
  kind: Job
  metadata:
    annotations:
      mysql.katazuke.dev/attempt: '2'
      mysql.katazuke.dev/target-hash: 3a9c4a4aaa6d543668da895e2184c8cdba50c6afa3b0dd90b71faeeb8e99e4ef
    labels: {app.kubernetes.io/component: restore, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke, app.kubernetes.io/name: mysql,
      mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a, velero.io/exclude-from-backup: 'true'}
    name: shop-restore
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a}
  spec:
    template:
      metadata:
        labels: {app.kubernetes.io/component: restore, app.kubernetes.io/managed-by: katazuke, mysql.katazuke.dev/backup: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a,
          velero.io/exclude-from-backup: 'true'}
      spec:
        containers:
        - {name: katazuke}
