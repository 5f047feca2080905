# at: spec.primaryService
# refused: loadBalancerSourceRanges and loadBalancerClass require type: LoadBalancer
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  primaryService: {type: NodePort, loadBalancerSourceRanges: [192.0.2.0/24]}
