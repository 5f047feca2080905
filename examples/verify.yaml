# Writes to the cluster from examples/shop.yaml for 60 seconds, and then checks that every
# acknowledged write survived. Set the image, and cause a failover once the writing has started.
#
#   kubectl apply -f examples/verify.yaml
#   kubectl -n db logs -f verify
apiVersion: v1
kind: Pod
metadata:
  name: verify
  namespace: db
spec:
  restartPolicy: Never
  containers:
    - name: verify
      image: REGISTRY/katazuke:TAG
      args:
        - verify
        - --host=shop-primary.db.svc
        - --user=app
        - --password-file=/app/password
        - --schema=app
        - --instance=shop-0.shop.db.svc
        - --instance=shop-1.shop.db.svc
        - --instance=shop-2.shop.db.svc
      volumeMounts:
        - {name: app, mountPath: /app, readOnly: true}
  volumes:
    - name: app
      secret: {secretName: shop-app}
