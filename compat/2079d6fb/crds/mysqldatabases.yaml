spec:
  group: mysql.katazuke.dev
  names:
    kind: MySQLDatabase
    plural: mysqldatabases
    shortNames: [mydb]
    singular: mysqldatabase
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.cluster, name: Cluster, type: string}
    - {jsonPath: .spec.name, name: Database, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].status', name: Ready, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].reason', name: Reason, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].message', name: Message, priority: 1, type: string}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              adopt: {default: false, type: boolean}
              characterSet: {maxLength: 64, type: string}
              cluster:
                maxLength: 40
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''^[a-z]([a-z0-9-]*[a-z0-9])?$'')'}
                - {rule: self == oldSelf}
              collation: {maxLength: 64, type: string}
              deletionPolicy:
                default: Retain
                enum: [Retain, Delete]
                type: string
              initSQL:
                properties:
                  attempt: {default: 1, format: int64, maximum: 4294967295.0, minimum: 1.0, type: integer}
                  configMapKeyRef:
                    properties:
                      key: {maxLength: 253, minLength: 1, type: string}
                      name: {maxLength: 253, pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$', type: string}
                    required: [key, name]
                    type: object
                  secretKeyRef:
                    properties:
                      key: {maxLength: 253, minLength: 1, type: string}
                      name: {maxLength: 253, pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$', type: string}
                    required: [key, name]
                    type: object
                type: object
                x-kubernetes-validations:
                - {rule: has(self.configMapKeyRef) != has(self.secretKeyRef)}
              name:
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - {rule: self == oldSelf}
                - {rule: 'self.matches(r''^[\x{20}-\x{7E}\x{A0}-\x{FFFF}]+$'') && !self.startsWith('' '') && !self.endsWith('' '')'}
                - {rule: '!self.matches(r''^(?i)(mysql|sys|information_schema|performance_schema)$'')'}
            required: [cluster, name]
            type: object
            x-kubernetes-validations:
            - {rule: '!has(self.collation) || has(self.characterSet)'}
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', reason: Unseen, status: Unknown, type: Ready}
              observedGeneration: 0
            properties:
              claimed: {type: boolean}
              conditions:
                items:
                  properties:
                    lastTransitionTime: {format: date-time, maxLength: 1572864, type: string}
                    message: {maxLength: 1572864, type: string}
                    observedGeneration: {format: int64, type: integer}
                    reason: {maxLength: 1572864, type: string}
                    status: {maxLength: 1572864, type: string}
                    type: {maxLength: 1572864, type: string}
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                maxItems: 65536
                type: array
                x-kubernetes-list-map-keys: [type]
                x-kubernetes-list-type: map
              observedGeneration: {format: int64, type: integer}
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources:
      status: {}
