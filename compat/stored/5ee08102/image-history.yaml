- working: {image: 'mysql:8.4', series: [8, 4]}
  workingConfig: {max_connections: '500'}
  workingPullSecrets: [{name: registry}]
  rolledBack: {specHash: example-digest, reason: example}
