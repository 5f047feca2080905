# at: spec.podTemplate.volumes[tmp].ephemeral.volumeClaimTemplate.spec.resources.requests
# refused: must be quantities
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  podTemplate:
    volumes:
      - name: tmp
        ephemeral: {volumeClaimTemplate: {spec: {resources: {requests: {storage: 20GB}}}}}
