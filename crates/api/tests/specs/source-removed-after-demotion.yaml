# refused: spec.source: cannot be removed from a standby
# at: <nil>
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  source: {host: west.example.com, secretName: west, demote: m1}
status:
  ha: {version: 2, epoch: 1, k: 0, acknowledge: Received, primary: {ordinal: 0, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}, standby: true, demotion: {ids: [m1], awaitsPeer: true}}
  source: {phase: Demoted}
---
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
