- failure: {problem: example, recovered: true, request: 0123456789abcdef}
  previous:
    resources:
      limits: {memory: 2Gi}
    sizes: {innodb_buffer_pool_size: 1G}
    template:
      fsGroup: 999
      nodeSelector: {pool: database}
      runAsUser: 999
