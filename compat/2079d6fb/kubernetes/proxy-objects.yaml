deployment:
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    labels: {app.kubernetes.io/component: proxy, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: katazuke-mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c,
      velero.io/exclude-from-backup: 'true'}
    name: shop-proxy
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    selector:
      matchLabels: {app.kubernetes.io/component: proxy, mysql.katazuke.dev/proxy: shop}
    template:
      metadata:
        labels: {app.kubernetes.io/component: proxy, app.kubernetes.io/managed-by: katazuke, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c,
          mysql.katazuke.dev/proxy: shop, velero.io/exclude-from-backup: 'true'}
deployment-annotations: [mysql.katazuke.dev/applied-template]
disruption-budget:
  apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata:
    labels: {app.kubernetes.io/component: disruption, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: katazuke-mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-proxy
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    maxUnavailable: 1
    selector:
      matchLabels: {app.kubernetes.io/component: proxy, mysql.katazuke.dev/proxy: shop}
    unhealthyPodEvictionPolicy: AlwaysAllow
instance-pod:
  metadata:
    labels: {app.kubernetes.io/component: instance, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: katazuke-mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c,
      mysql.katazuke.dev/ordinal: '0'}
  spec:
    containers:
    - args: [--server-id=1968062697]
network-policy:
  apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata:
    labels: {app.kubernetes.io/component: proxy, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: katazuke-mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-proxy
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    ingress:
    - from:
      - podSelector:
          matchLabels: {app: shop}
      ports:
      - {port: 3306, protocol: TCP}
    podSelector:
      matchLabels: {app.kubernetes.io/component: proxy, mysql.katazuke.dev/proxy: shop}
    policyTypes: [Ingress]
service:
  apiVersion: v1
  kind: Service
  metadata:
    labels: {app.kubernetes.io/component: routing, app.kubernetes.io/instance: shop, app.kubernetes.io/managed-by: katazuke,
      app.kubernetes.io/name: katazuke-mysql, mysql.katazuke.dev/cluster: shop, mysql.katazuke.dev/cluster-uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
    name: shop-proxy
    namespace: db
    ownerReferences:
    - {apiVersion: mysql.katazuke.dev/v1alpha1, controller: true, kind: MySQLCluster, name: shop, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
  spec:
    ports:
    - {name: mysql, port: 3306, protocol: TCP, targetPort: mysql}
    selector: {app.kubernetes.io/component: proxy, mysql.katazuke.dev/proxy: shop}
    type: ClusterIP
