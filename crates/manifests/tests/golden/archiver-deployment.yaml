apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    mysql.katazuke.dev/supports-replace: 'true'
  labels:
    app.kubernetes.io/component: archiver
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: katazuke
    app.kubernetes.io/name: mysql
    mysql.katazuke.dev/cluster: shop
    mysql.katazuke.dev/cluster-uid: 6f2f4f6a
    velero.io/exclude-from-backup: 'true'
  name: shop-archiver
  namespace: db
  ownerReferences:
  - apiVersion: mysql.katazuke.dev/v1alpha1
    controller: true
    kind: MySQLCluster
    name: shop
    uid: 6f2f4f6a
spec:
  replicas: 1
  revisionHistoryLimit: 0
  selector:
    matchLabels:
      app.kubernetes.io/component: archiver
      mysql.katazuke.dev/backup: shop
  strategy:
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
    type: RollingUpdate
  template:
    metadata:
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: 'true'
      labels:
        app.kubernetes.io/component: archiver
        app.kubernetes.io/managed-by: katazuke
        mysql.katazuke.dev/backup: shop
        mysql.katazuke.dev/cluster-uid: 6f2f4f6a
        velero.io/exclude-from-backup: 'true'
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - backup
        - archive
        - --store-url=s3://backups/prod
        - --store-secret-dir=/etc/katazuke/store
        - --store-endpoint=https://s3.example.com
        - --store-region=eu-west-1
        - --store-encryption=KMS
        - --store-kms-key-id=key-1
        - --cluster=db/shop/6f2f4f6a
        - --primary=shop-primary.db.svc:3306
        - --instance=shop-0.shop.db.svc:3306
        - --instance=shop-1.shop.db.svc:3306
        - --instance=shop-2.shop.db.svc:3306
        - --interval-seconds=5
        image: katazuke:1
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: probes
          periodSeconds: 10
          timeoutSeconds: 2
        name: katazuke
        ports:
        - containerPort: 8080
          name: probes
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: probes
          periodSeconds: 5
          timeoutSeconds: 2
        resources:
          limits:
            cpu: '2'
            memory: 256Mi
          requests:
            cpu: 10m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/katazuke/store
          name: store-secret
          readOnly: true
        - mountPath: /etc/katazuke/tls
          name: tls
          readOnly: true
        - mountPath: /tmp
          name: tmp
      enableServiceLinks: false
      restartPolicy: Always
      securityContext:
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 999
        runAsNonRoot: true
        runAsUser: 999
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 30
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 30
      volumes:
      - name: store-secret
        secret:
          defaultMode: 288
          secretName: bucket
      - name: tls
        secret:
          defaultMode: 288
          secretName: shop-backup-tls
      - emptyDir:
          sizeLimit: 40Gi
        name: tmp
