- previous:
    resources: {limits: {memory: 2Gi}}
    template: {nodeSelector: {pool: database}}
    sizes: {innodb_buffer_pool_size: 1G}
  failure: {request: 0123456789abcdef, problem: example, recovered: true}
