$schema: http://json-schema.org/draft-07/schema#
type: object
additionalProperties: false
properties:
  global: {type: object}
  image:
    type: object
    additionalProperties: false
    properties:
      repository: {type: string, pattern: '^([^\s/@]+/)*[^\s/@:]+$'}
      tag: {type: string, pattern: '^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$'}
      digest: {type: string, pattern: '^(sha256:[0-9a-f]{64})?$'}
      pullPolicy:
        enum: ['', Always, IfNotPresent, Never]
      architectures:
        type: array
        items:
          enum: [amd64, arm64, any]
        minItems: 1
        uniqueItems: true
    required: [repository, tag, digest, pullPolicy, architectures]
  imagePullSecrets:
    type: array
    items:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, minLength: 1}
      required: [name]
  watchNamespace: {type: string, pattern: '^([a-z0-9]([-a-z0-9]*[a-z0-9])?)?$', maxLength: 63}
  clusterResources: {type: boolean}
  clusterDomain: {type: string, pattern: '^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$', maxLength: 253}
  platformAssignedIds: {type: boolean}
  logLevel: {type: string, minLength: 1}
  operator:
    type: object
    additionalProperties: false
    properties:
      replicas: {type: integer, minimum: 0, maximum: 9}
      shards:
        type: array
        uniqueItems: true
        items: {type: string, pattern: '^[a-z0-9]{1,24}$'}
      resources: {$ref: '#/definitions/resources'}
      nodeSelector: {$ref: '#/definitions/strings'}
      tolerations:
        type: array
        items: {type: object}
      affinity: {$ref: '#/definitions/affinity'}
      topologySpreadConstraints:
        type: array
        items: {type: object}
      priorityClassName: {type: string}
      podLabels: {$ref: '#/definitions/strings'}
      podAnnotations: {$ref: '#/definitions/strings'}
    required: [replicas]
  gameDays:
    type: object
    additionalProperties: false
    properties:
      enabled: {type: boolean}
      operatorFaults:
        type: array
        items: {type: string, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?/[a-z0-9]([-a-z0-9]*[a-z0-9])?$'}
      resources: {$ref: '#/definitions/resources'}
      nodeSelector: {$ref: '#/definitions/strings'}
      tolerations:
        type: array
        items: {type: object}
      affinity: {$ref: '#/definitions/affinity'}
      topologySpreadConstraints:
        type: array
        items: {type: object}
      priorityClassName: {type: string}
      podLabels: {$ref: '#/definitions/strings'}
      podAnnotations: {$ref: '#/definitions/strings'}
    required: [enabled]
  monitoring:
    type: object
    additionalProperties: false
    properties:
      podMonitors: {type: boolean}
      prometheusRule: {type: boolean}
      runbookUrl: {type: string, pattern: '^(https?://[^\s{}]+\{alert\}[^\s{}]*)?$'}
      labels: {$ref: '#/definitions/strings'}
    required: [podMonitors, prometheusRule, labels]
  networkPolicy:
    type: object
    additionalProperties: false
    properties:
      enabled: {type: boolean}
      namespaces:
        type: array
        items: {type: string, pattern: '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$', maxLength: 63}
      clients: {$ref: '#/definitions/peers'}
      monitoring: {$ref: '#/definitions/peers'}
    required: [enabled, namespaces, clients, monitoring]
required: [image, imagePullSecrets, watchNamespace, clusterResources, clusterDomain, platformAssignedIds, logLevel, operator, gameDays, monitoring,
  networkPolicy]
definitions:
  strings:
    type: object
    additionalProperties: {type: string}
  resources:
    type: object
    additionalProperties: false
    properties:
      requests:
        type: object
        additionalProperties:
          type: [string, number]
      limits:
        type: object
        additionalProperties:
          type: [string, number]
  affinity:
    type: object
    additionalProperties: false
    properties:
      nodeAffinity: {type: object}
      podAffinity: {type: object}
      podAntiAffinity: {type: object}
  peers:
    type: array
    items:
      type: object
      additionalProperties: false
      properties:
        podSelector: {type: object}
        namespaceSelector: {type: object}
        ipBlock: {type: object}
      minProperties: 1
