apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default, uid: 6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c}
spec:
  image: mysql:9.7
  storage:
    size: 20Gi
    labels: {team: payments}
    annotations: {example.com/tier: gold}
  resources:
    requests: {cpu: 1, memory: 2Gi}
    limits: {cpu: 1, memory: 2Gi, ephemeral-storage: 50Gi}
  podTemplate:
    sidecars:
    - name: shipper
      image: registry.example/shipper:1
      resources:
        limits: {cpu: 1, memory: 64Mi}
      readinessProbe:
        tcpSocket: {port: 2020}
      volumeMounts:
      - {name: audit, mountPath: /audit}
    initContainers:
    - name: proxy
      image: registry.example/proxy:1
      restartPolicy: Always
      securityContext: {runAsUser: 1337}
    volumes:
    - name: audit
      emptyDir: {}
    - name: tmp
      emptyDir: {sizeLimit: 5Gi}
    volumeMounts:
    - {name: audit, mountPath: /var/log/audit}
    env:
    - {name: TZ, value: Europe/Lisbon}
    envFrom:
    - configMapRef: {name: mysqld-env}
    serviceAccountName: shop
    automountServiceAccountToken: true
    securityContext:
      runAsUser: 1000680000
      supplementalGroups: [5]
    containerSecurityContext: {readOnlyRootFilesystem: false}
    terminationGracePeriodSeconds: 600
  primaryService:
    type: LoadBalancer
    loadBalancerSourceRanges: [192.0.2.0/24, '2001:db8::/32']
    loadBalancerClass: example.com/internal
    externalTrafficPolicy: Local
    nodePort: 30306
  replicaService: {internalTrafficPolicy: Local}
  tls:
    dnsNames: [db.example.com, '*.db.example.com']
    ipAddresses: [192.0.2.10, '2001:db8::1']
