spec:
  group: mysql.katazuke.dev
  names:
    kind: MySQLBackup
    plural: mysqlbackups
    shortNames: [myb]
    singular: mysqlbackup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.cluster, name: Cluster, type: string}
    - {jsonPath: .status.phase, name: Phase, type: string}
    - {jsonPath: .status.verification.result, name: Verification, type: string}
    - {jsonPath: .status.size, name: Size, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: .status.id, name: ID, priority: 1, type: string}
    - {jsonPath: .status.message, name: Message, priority: 1, type: string}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              cluster:
                maxLength: 40
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''^[a-z]([a-z0-9-]*[a-z0-9])?$'')'}
                - {rule: self == oldSelf}
            required: [cluster]
            type: object
          status:
            default: {phase: Pending}
            properties:
              clusterUid: {maxLength: 1572864, type: string}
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
              finishedAt: {format: date-time, maxLength: 1572864, type: string}
              id: {maxLength: 1572864, type: string}
              image: {maxLength: 1572864, type: string}
              interruptedJobs:
                items: {maxLength: 1572864, type: string}
                maxItems: 65536
                type: array
              message: {maxLength: 1572864, type: string}
              mysqlVersion: {maxLength: 1572864, type: string}
              permanentFailure: {type: boolean}
              phase:
                default: Pending
                enum: [Pending, Running, Succeeded, Failed]
                type: string
              size: {maxLength: 1572864, type: string}
              sizeBytes: {format: int64, minimum: 0.0, type: integer}
              specHash: {maxLength: 1572864, type: string}
              stage: {maxLength: 1572864, type: string}
              startedAt: {format: date-time, maxLength: 1572864, type: string}
              takenAt: {format: date-time, maxLength: 1572864, type: string}
              verification:
                properties:
                  finishedAt: {format: date-time, maxLength: 1572864, type: string}
                  message: {maxLength: 1572864, type: string}
                  restoreSeconds: {format: int64, minimum: 0.0, type: integer}
                  result:
                    enum: [Passed, Failed, Skipped]
                    type: string
                required: [result]
                type: object
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources:
      status: {}
