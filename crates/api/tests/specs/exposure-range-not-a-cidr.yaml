# at: spec.primaryService.loadBalancerSourceRanges[0]
# refused: must be a CIDR
apiVersion: mysql.katazuke.dev/v1alpha1
kind: MySQLCluster
metadata: {name: shop, namespace: default}
spec:
  image: mysql:9.7
  storage: {size: 20Gi}
  primaryService: {type: LoadBalancer, loadBalancerSourceRanges: [192.0.2.1]}
