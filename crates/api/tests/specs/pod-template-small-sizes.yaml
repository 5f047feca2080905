# accepted
# warning: SizeTooSmall
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate:
    volumes:
      - name: tmp
        ephemeral: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 20}}}}}
      - {name: keys, emptyDir: {sizeLimit: 64Ki}}
    sidecars: [{name: proxy, image: proxy, resources: {requests: {memory: 64m}}}]
    initContainers: [{name: setup, image: setup, resources: {limits: {memory: "64Mi "}}}]
