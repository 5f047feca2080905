config-map:
  apiVersion: v1
  kind: ConfigMap
  metadata:
    labels: {app.kubernetes.io/component: configuration, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-config
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
disruption-budget:
  apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata:
    labels: {app.kubernetes.io/component: disruption, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    minAvailable: 2
    selector:
      matchLabels: {app.kubernetes.io/component: instance, mysql.katazuke.dev/cluster: shop}
pod:
  apiVersion: v1
  kind: Pod
  metadata:
    annotations: {mysql.katazuke.dev/spec-hash: 2b872d8208acb98d92660812e5a138a80acecb94180445b9eb38eb7bce1580c4}
    labels: {app.kubernetes.io/component: instance, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c,
      mysql.katazuke.dev/ordinal: '0'}
    name: shop-0
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    hostname: shop-0
    subdomain: shop
    volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-shop-0-2}
    - emptyDir: {medium: Memory, sizeLimit: 64Mi}
      name: run
    - emptyDir: {}
      name: tmp
    - emptyDir: {}
      name: bin
    - configMap: {name: shop-config}
      name: config
    - name: tls
      secret: {defaultMode: 288, secretName: shop-tls-0}
    - name: app
      secret:
        defaultMode: 288
        items:
        - {key: user, path: user}
        - {key: password, path: password}
        - {key: database, path: database}
        secretName: shop-app
    containers:
    - args: [agent, run, --instance=shop-0, --cluster-uid=6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c, --server-id=3936092224, --advertise=shop-0.shop.db.svc,
        --generation=2]
      command: [/katazuke/bin/katazuke]
      name: mysqld
      ports:
      - {containerPort: 3306, name: mysql, protocol: TCP}
      - {containerPort: 8443, name: agent, protocol: TCP}
      - {containerPort: 8080, name: probes, protocol: TCP}
      volumeMounts:
      - {mountPath: /var/lib/mysql, name: data}
      - {mountPath: /run/katazuke, name: run}
      - {mountPath: /tmp, name: tmp}
      - {mountPath: /katazuke/bin, name: bin, readOnly: true}
      - {mountPath: /etc/katazuke/mysql, name: config, readOnly: true}
      - {mountPath: /etc/katazuke/tls, name: tls, readOnly: true}
      - {mountPath: /etc/katazuke/app, name: app, readOnly: true}
    initContainers:
    - args: [agent, install, /katazuke/bin/katazuke]
      env:
      - {name: KATAZUKE_SPEC_HASH, value: 2b872d8208acb98d92660812e5a138a80acecb94180445b9eb38eb7bce1580c4}
      name: agent
      volumeMounts:
      - {mountPath: /katazuke/bin, name: bin}
secret-app:
  apiVersion: v1
  kind: Secret
  data: {ca.crt: Y2E=, database: c2hvcA==, host: c2hvcC1wcmltYXJ5LmRiLnN2Yw==, password: czNjcit0, port: MzMwNg==, uri: bXlzcWw6Ly9zaG9wOnMzY3IlMkJ0QHNob3AtcHJpbWFyeS5kYi5zdmM6MzMwNi9zaG9w,
    user: c2hvcA==}
  metadata:
    labels: {app.kubernetes.io/component: credentials, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-app
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  type: Opaque
secret-ca:
  apiVersion: v1
  kind: Secret
  data: {ca.crt: Y2E=, tls.crt: Y2VydGlmaWNhdGU=, tls.key: a2V5}
  metadata:
    labels: {app.kubernetes.io/component: credentials, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-ca
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  type: kubernetes.io/tls
secret-gameday:
  apiVersion: v1
  kind: Secret
  data: {ca.crt: Y2E=, tls.crt: Y2VydGlmaWNhdGU=, tls.key: a2V5}
  metadata:
    labels: {app.kubernetes.io/component: credentials, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-gameday
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  type: kubernetes.io/tls
secret-tls-0:
  apiVersion: v1
  kind: Secret
  data: {ca.crt: Y2E=, tls.crt: Y2VydGlmaWNhdGU=, tls.key: a2V5}
  metadata:
    labels: {app.kubernetes.io/component: credentials, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c,
      mysql.katazuke.dev/ordinal: '0'}
    name: shop-tls-0
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  type: kubernetes.io/tls
service-headless:
  apiVersion: v1
  kind: Service
  metadata:
    labels: {app.kubernetes.io/component: routing, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    clusterIP: None
    ports:
    - {name: mysql, port: 3306, protocol: TCP, targetPort: mysql}
    - {name: agent, port: 8443, protocol: TCP, targetPort: agent}
    publishNotReadyAddresses: true
    selector: {app.kubernetes.io/component: instance, mysql.katazuke.dev/cluster: shop}
service-primary:
  apiVersion: v1
  kind: Service
  metadata:
    labels: {app.kubernetes.io/component: routing, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-primary
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    ports:
    - {name: mysql, port: 3306, protocol: TCP, targetPort: mysql}
    publishNotReadyAddresses: true
    selector: {app.kubernetes.io/component: instance, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/role: primary}
    type: ClusterIP
service-replica:
  apiVersion: v1
  kind: Service
  metadata:
    labels: {app.kubernetes.io/component: routing, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-replica
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    ports:
    - {name: mysql, port: 3306, protocol: TCP, targetPort: mysql}
    selector: {app.kubernetes.io/component: instance, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/reads: 'true'}
    type: ClusterIP
volume-claim:
  apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    labels: {app.kubernetes.io/component: instance, app.kubernetes.io/managed-by: katazuke, app.kubernetes.io/name: mysql,
      mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c, mysql.katazuke.dev/generation: '2',
      mysql.katazuke.dev/ordinal: '0'}
    name: data-shop-0-2
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    accessModes: [ReadWriteOnce]
    resources:
      requests: {storage: 1Gi}
