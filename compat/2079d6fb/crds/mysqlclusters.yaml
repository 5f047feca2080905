spec:
  group: mysql.katazuke.dev
  names:
    categories: [all]
    kind: MySQLCluster
    plural: mysqlclusters
    shortNames: [myc]
    singular: mysqlcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .status.situation, name: Situation, type: string}
    - {jsonPath: .status.primary, name: Primary, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].status', name: Ready, type: string}
    - {jsonPath: .status.backupState, name: Backup, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: .status.why, name: Why, priority: 1, type: string}
    - {jsonPath: .status.ha.epoch, name: Epoch, priority: 1, type: integer}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].reason', name: Reason, type: string}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              adopt:
                properties:
                  clusterUid:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9A-Za-z-]+$'')'}
                required: [clusterUid]
                type: object
              appAccount:
                properties:
                  enabled: {default: true, type: boolean}
                  secretName:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[a-z0-9][a-z0-9.-]*$'')'}
                type: object
              backup:
                properties:
                  afterLogSize:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0}
                  archiveEvery:
                    default: 5s
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'') && [(double(''0''
                        + self.find(''[0-9.]+y'').replace(''y'', '''')) * 365.0 + double(''0'' + self.find(''[0-9.]+w'').replace(''w'', ''''))
                        * 7.0 + double(''0'' + self.find(''[0-9.]+d'').replace(''d'', '''')) * 1.0) * 86400.0 + double(duration(''0s'' + self.find(''([0-9.]+[hmsnuµ]+)*$'')).getSeconds())].all(s,
                        s >= 1.0 && s < 301.0)'}
                  archiverResources:
                    properties:
                      limits:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                      requests:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                    type: object
                  keepFor:
                    default: 14d
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'') && self.matches(''[1-9]'')'}
                  requirePredecessor: {type: boolean}
                  resources:
                    properties:
                      limits:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                      requests:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                    type: object
                  restorePredecessor: {type: boolean}
                  schedule:
                    maxLength: 128
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'')
                        || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || !self.matches(r''(?i)^\s*@every'')'}
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || !self.matches(''(?i)TZ='')'}
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || !self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                    - {rule: 'self == oldSelf || !self.matches(r''^\S+( +\S+){4}$'') || self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'')
                        || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                  scratch:
                    properties:
                      size:
                        maxLength: 32
                        x-kubernetes-int-or-string: true
                        x-kubernetes-validations:
                        - {rule: isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))}
                      storageClassName: {maxLength: 253, type: string}
                    type: object
                  store:
                    properties:
                      encryption:
                        properties:
                          kmsKeyId: {maxLength: 2048, type: string}
                          type:
                            enum: [AES256, KMS]
                            type: string
                        required: [type]
                        type: object
                        x-kubernetes-validations:
                        - {rule: '!has(self.kmsKeyId) || self.type == ''KMS'''}
                      encryptionSecretName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                      endpoint:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^https?://[^\s@?#]+$'')'}
                      region: {maxLength: 64, type: string}
                      secretName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                      serviceAccountName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                      url:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^(s3|gs|az|pvc)://[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9_=-][A-Za-z0-9._=-]*)*/?$'')'}
                    required: [url]
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.url.startsWith(''pvc://'') || has(self.secretName) || has(self.serviceAccountName)'}
                    - {rule: '!self.url.startsWith(''pvc://'') || !(has(self.secretName) || has(self.endpoint) || has(self.region))'}
                    - {rule: '!has(self.encryption) || self.url.startsWith(''s3://'')'}
                  timeZone:
                    default: UTC
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[A-Za-z][A-Za-z0-9_+/-]*$'')'}
                  verifyEvery:
                    default: 0s
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
                required: [store]
                type: object
                x-kubernetes-validations:
                - {rule: '!has(self.requirePredecessor) || !self.requirePredecessor || !has(self.restorePredecessor) || self.restorePredecessor'}
              comparison:
                properties:
                  every:
                    default: 7d
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
                  loadPercent:
                    default: 5
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 100}
                type: object
              components:
                items: {maxLength: 64, type: string}
                maxItems: 16
                type: array
                x-kubernetes-validations:
                - {rule: 'self.all(name, name.matches(r''^[a-z0-9_]+$''))'}
              config:
                additionalProperties: {maxLength: 1024, x-kubernetes-preserve-unknown-fields: true}
                maxProperties: 64
                type: object
              configMapRef:
                properties:
                  key: {default: my.cnf, maxLength: 253, type: string}
                  name:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[a-z0-9][a-z0-9.-]*$'')'}
                required: [name]
                type: object
              deletion:
                default: {onScaleDown: Retain, policy: Retain, protection: false}
                properties:
                  onScaleDown:
                    default: Retain
                    enum: [Retain, Delete]
                    type: string
                  policy:
                    default: Retain
                    enum: [Retain, Delete]
                    type: string
                  protection: {default: false, type: boolean}
                type: object
              durability:
                default: {acknowledge: Received, whenShort: Block}
                properties:
                  acknowledge:
                    default: Received
                    enum: [Received, Fsynced]
                    type: string
                  whenShort:
                    default: Block
                    enum: [Block, Continue]
                    type: string
                type: object
              failover:
                default: {silenceSeconds: 5}
                properties:
                  silenceSeconds:
                    default: 5
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 300}
                type: object
              gameDays:
                properties:
                  blastClassMax:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 3}
                required: [blastClassMax]
                type: object
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - {rule: self.matches(r'^\S+$')}
              maintenanceWindow:
                properties:
                  duration:
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'') && self.matches(''[1-9]'')'}
                  schedule:
                    maxLength: 128
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'')
                        || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                    - {rule: '!self.matches(r''(?i)^\s*@every'')'}
                    - {rule: '!self.matches(''(?i)TZ='')'}
                    - {rule: '!self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                  timeZone:
                    default: UTC
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[A-Za-z][A-Za-z0-9_+/-]*$'')'}
                required: [duration, schedule]
                type: object
              maxDrainWait:
                default: 10m
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
              maxReplicaLagSeconds:
                default: 60
                format: int32
                maximum: 2147483647.0
                minimum: -2147483648.0
                type: integer
                x-kubernetes-validations:
                - {rule: self >= 0 && self <= 86400}
              offline: {default: false, type: boolean}
              password:
                properties:
                  gracePeriod:
                    default: 0s
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
                type: object
              paused: {default: false, type: boolean}
              podTemplate:
                default: {fsGroup: 999, runAsUser: 999}
                properties:
                  affinity:
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                  type: object
                                weight: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              required: [preference, weight]
                              type: object
                            maxItems: 65536
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                  type: object
                                maxItems: 65536
                                type: array
                            required: [nodeSelectorTerms]
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {maxLength: 65536, type: string}
                                              operator: {maxLength: 65536, type: string}
                                              values:
                                                items: {maxLength: 65536, type: string}
                                                maxItems: 65536
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          maxItems: 65536
                                          type: array
                                        matchLabels:
                                          additionalProperties: {maxLength: 65536, type: string}
                                          maxProperties: 65536
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 65536
                                      type: array
                                    mismatchLabelKeys:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 65536
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {maxLength: 65536, type: string}
                                              operator: {maxLength: 65536, type: string}
                                              values:
                                                items: {maxLength: 65536, type: string}
                                                maxItems: 65536
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          maxItems: 65536
                                          type: array
                                        matchLabels:
                                          additionalProperties: {maxLength: 65536, type: string}
                                          maxProperties: 65536
                                          type: object
                                      type: object
                                    namespaces:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 65536
                                      type: array
                                    topologyKey: {maxLength: 65536, type: string}
                                  required: [topologyKey]
                                  type: object
                                weight: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              required: [podAffinityTerm, weight]
                              type: object
                            maxItems: 65536
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                    matchLabels:
                                      additionalProperties: {maxLength: 65536, type: string}
                                      maxProperties: 65536
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 65536
                                  type: array
                                mismatchLabelKeys:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 65536
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                    matchLabels:
                                      additionalProperties: {maxLength: 65536, type: string}
                                      maxProperties: 65536
                                      type: object
                                  type: object
                                namespaces:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 65536
                                  type: array
                                topologyKey: {maxLength: 65536, type: string}
                              required: [topologyKey]
                              type: object
                            maxItems: 65536
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {maxLength: 65536, type: string}
                                              operator: {maxLength: 65536, type: string}
                                              values:
                                                items: {maxLength: 65536, type: string}
                                                maxItems: 65536
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          maxItems: 65536
                                          type: array
                                        matchLabels:
                                          additionalProperties: {maxLength: 65536, type: string}
                                          maxProperties: 65536
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 65536
                                      type: array
                                    mismatchLabelKeys:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 65536
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {maxLength: 65536, type: string}
                                              operator: {maxLength: 65536, type: string}
                                              values:
                                                items: {maxLength: 65536, type: string}
                                                maxItems: 65536
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          maxItems: 65536
                                          type: array
                                        matchLabels:
                                          additionalProperties: {maxLength: 65536, type: string}
                                          maxProperties: 65536
                                          type: object
                                      type: object
                                    namespaces:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 65536
                                      type: array
                                    topologyKey: {maxLength: 65536, type: string}
                                  required: [topologyKey]
                                  type: object
                                weight: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              required: [podAffinityTerm, weight]
                              type: object
                            maxItems: 65536
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                    matchLabels:
                                      additionalProperties: {maxLength: 65536, type: string}
                                      maxProperties: 65536
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 65536
                                  type: array
                                mismatchLabelKeys:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 65536
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {maxLength: 65536, type: string}
                                          operator: {maxLength: 65536, type: string}
                                          values:
                                            items: {maxLength: 65536, type: string}
                                            maxItems: 65536
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      maxItems: 65536
                                      type: array
                                    matchLabels:
                                      additionalProperties: {maxLength: 65536, type: string}
                                      maxProperties: 65536
                                      type: object
                                  type: object
                                namespaces:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 65536
                                  type: array
                                topologyKey: {maxLength: 65536, type: string}
                              required: [topologyKey]
                              type: object
                            maxItems: 65536
                            type: array
                        type: object
                    type: object
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  automountServiceAccountToken: {type: boolean}
                  containerSecurityContext:
                    properties:
                      allowPrivilegeEscalation: {type: boolean}
                      appArmorProfile:
                        properties:
                          localhostProfile: {maxLength: 65536, type: string}
                          type: {maxLength: 65536, type: string}
                        required: [type]
                        type: object
                      capabilities:
                        properties:
                          add:
                            items: {maxLength: 65536, type: string}
                            maxItems: 256
                            type: array
                          drop:
                            items: {maxLength: 65536, type: string}
                            maxItems: 256
                            type: array
                        type: object
                      privileged: {type: boolean}
                      procMount: {maxLength: 65536, type: string}
                      readOnlyRootFilesystem: {type: boolean}
                      runAsGroup: {format: int64, type: integer}
                      runAsNonRoot: {type: boolean}
                      runAsUser: {format: int64, type: integer}
                      seLinuxOptions:
                        properties:
                          level: {maxLength: 65536, type: string}
                          role: {maxLength: 65536, type: string}
                          type: {maxLength: 65536, type: string}
                          user: {maxLength: 65536, type: string}
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile: {maxLength: 65536, type: string}
                          type: {maxLength: 65536, type: string}
                        required: [type]
                        type: object
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec: {maxLength: 65536, type: string}
                          gmsaCredentialSpecName: {maxLength: 65536, type: string}
                          hostProcess: {type: boolean}
                          runAsUserName: {maxLength: 65536, type: string}
                        type: object
                    type: object
                  env:
                    items:
                      properties:
                        name: {maxLength: 65536, type: string}
                        value: {maxLength: 65536, type: string}
                        valueFrom:
                          properties:
                            configMapKeyRef:
                              properties:
                                key: {maxLength: 65536, type: string}
                                name: {maxLength: 65536, type: string}
                                optional: {type: boolean}
                              required: [key, name]
                              type: object
                            fieldRef:
                              properties:
                                apiVersion: {maxLength: 65536, type: string}
                                fieldPath: {maxLength: 65536, type: string}
                              required: [fieldPath]
                              type: object
                            fileKeyRef:
                              properties:
                                key: {maxLength: 65536, type: string}
                                optional: {type: boolean}
                                path: {maxLength: 65536, type: string}
                                volumeName: {maxLength: 65536, type: string}
                              required: [key, path, volumeName]
                              type: object
                            resourceFieldRef:
                              properties:
                                containerName: {maxLength: 65536, type: string}
                                divisor: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                resource: {maxLength: 65536, type: string}
                              required: [resource]
                              type: object
                            secretKeyRef:
                              properties:
                                key: {maxLength: 65536, type: string}
                                name: {maxLength: 65536, type: string}
                                optional: {type: boolean}
                              required: [key, name]
                              type: object
                          type: object
                      required: [name]
                      type: object
                    maxItems: 256
                    type: array
                  envFrom:
                    items:
                      properties:
                        configMapRef:
                          properties:
                            name: {maxLength: 65536, type: string}
                            optional: {type: boolean}
                          required: [name]
                          type: object
                        prefix: {maxLength: 65536, type: string}
                        secretRef:
                          properties:
                            name: {maxLength: 65536, type: string}
                            optional: {type: boolean}
                          required: [name]
                          type: object
                      type: object
                    maxItems: 256
                    type: array
                  fsGroup:
                    default: 999
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self > 0 && self < 2147483648}
                  imagePullSecrets:
                    items:
                      properties:
                        name: {maxLength: 65536, type: string}
                      required: [name]
                      type: object
                    maxItems: 65536
                    type: array
                  initContainers:
                    items:
                      properties:
                        args:
                          items: {maxLength: 65536, type: string}
                          maxItems: 256
                          type: array
                        command:
                          items: {maxLength: 65536, type: string}
                          maxItems: 256
                          type: array
                        env:
                          items:
                            properties:
                              name: {maxLength: 65536, type: string}
                              value: {maxLength: 65536, type: string}
                              valueFrom:
                                properties:
                                  configMapKeyRef:
                                    properties:
                                      key: {maxLength: 65536, type: string}
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                    required: [key, name]
                                    type: object
                                  fieldRef:
                                    properties:
                                      apiVersion: {maxLength: 65536, type: string}
                                      fieldPath: {maxLength: 65536, type: string}
                                    required: [fieldPath]
                                    type: object
                                  fileKeyRef:
                                    properties:
                                      key: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                      path: {maxLength: 65536, type: string}
                                      volumeName: {maxLength: 65536, type: string}
                                    required: [key, path, volumeName]
                                    type: object
                                  resourceFieldRef:
                                    properties:
                                      containerName: {maxLength: 65536, type: string}
                                      divisor: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                      resource: {maxLength: 65536, type: string}
                                    required: [resource]
                                    type: object
                                  secretKeyRef:
                                    properties:
                                      key: {maxLength: 65536, type: string}
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                    required: [key, name]
                                    type: object
                                type: object
                            required: [name]
                            type: object
                          maxItems: 256
                          type: array
                        envFrom:
                          items:
                            properties:
                              configMapRef:
                                properties:
                                  name: {maxLength: 65536, type: string}
                                  optional: {type: boolean}
                                required: [name]
                                type: object
                              prefix: {maxLength: 65536, type: string}
                              secretRef:
                                properties:
                                  name: {maxLength: 65536, type: string}
                                  optional: {type: boolean}
                                required: [name]
                                type: object
                            type: object
                          maxItems: 256
                          type: array
                        image: {maxLength: 65536, type: string}
                        imagePullPolicy: {maxLength: 65536, type: string}
                        lifecycle:
                          properties:
                            postStart:
                              properties:
                                exec:
                                  properties:
                                    command:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 256
                                      type: array
                                  type: object
                                httpGet:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    httpHeaders:
                                      items:
                                        properties:
                                          name: {maxLength: 65536, type: string}
                                          value: {maxLength: 65536, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 256
                                      type: array
                                    path: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                    scheme: {maxLength: 65536, type: string}
                                  required: [port]
                                  type: object
                                sleep:
                                  properties:
                                    seconds: {format: int64, type: integer}
                                  required: [seconds]
                                  type: object
                                tcpSocket:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                  required: [port]
                                  type: object
                              type: object
                            preStop:
                              properties:
                                exec:
                                  properties:
                                    command:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 256
                                      type: array
                                  type: object
                                httpGet:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    httpHeaders:
                                      items:
                                        properties:
                                          name: {maxLength: 65536, type: string}
                                          value: {maxLength: 65536, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 256
                                      type: array
                                    path: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                    scheme: {maxLength: 65536, type: string}
                                  required: [port]
                                  type: object
                                sleep:
                                  properties:
                                    seconds: {format: int64, type: integer}
                                  required: [seconds]
                                  type: object
                                tcpSocket:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                  required: [port]
                                  type: object
                              type: object
                            stopSignal: {maxLength: 65536, type: string}
                          type: object
                        livenessProbe:
                          properties:
                            exec:
                              properties:
                                command:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            failureThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            grpc:
                              properties:
                                port: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                service: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            httpGet:
                              properties:
                                host: {maxLength: 65536, type: string}
                                httpHeaders:
                                  items:
                                    properties:
                                      name: {maxLength: 65536, type: string}
                                      value: {maxLength: 65536, type: string}
                                    required: [name, value]
                                    type: object
                                  maxItems: 256
                                  type: array
                                path: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                scheme: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            initialDelaySeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            periodSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            successThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            tcpSocket:
                              properties:
                                host: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              required: [port]
                              type: object
                            terminationGracePeriodSeconds: {format: int64, type: integer}
                            timeoutSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                          type: object
                        name:
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - {rule: '!(self in [''mysqld'', ''agent''])'}
                        ports:
                          items:
                            properties:
                              containerPort: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              hostIP: {maxLength: 65536, type: string}
                              hostPort: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              name: {maxLength: 65536, type: string}
                              protocol: {maxLength: 65536, type: string}
                            required: [containerPort]
                            type: object
                          maxItems: 256
                          type: array
                        readinessProbe:
                          properties:
                            exec:
                              properties:
                                command:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            failureThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            grpc:
                              properties:
                                port: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                service: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            httpGet:
                              properties:
                                host: {maxLength: 65536, type: string}
                                httpHeaders:
                                  items:
                                    properties:
                                      name: {maxLength: 65536, type: string}
                                      value: {maxLength: 65536, type: string}
                                    required: [name, value]
                                    type: object
                                  maxItems: 256
                                  type: array
                                path: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                scheme: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            initialDelaySeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            periodSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            successThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            tcpSocket:
                              properties:
                                host: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              required: [port]
                              type: object
                            terminationGracePeriodSeconds: {format: int64, type: integer}
                            timeoutSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                          type: object
                        resizePolicy:
                          items:
                            properties:
                              resourceName: {maxLength: 65536, type: string}
                              restartPolicy: {maxLength: 65536, type: string}
                            required: [resourceName, restartPolicy]
                            type: object
                          maxItems: 256
                          type: array
                        resources:
                          properties:
                            claims:
                              items:
                                properties:
                                  name: {maxLength: 65536, type: string}
                                  request: {maxLength: 65536, type: string}
                                required: [name]
                                type: object
                              maxItems: 256
                              type: array
                            limits:
                              additionalProperties: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              maxProperties: 256
                              type: object
                            requests:
                              additionalProperties: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              maxProperties: 256
                              type: object
                          type: object
                        restartPolicy: {maxLength: 65536, type: string}
                        restartPolicyRules:
                          items:
                            properties:
                              action: {maxLength: 65536, type: string}
                              exitCodes:
                                properties:
                                  operator: {maxLength: 65536, type: string}
                                  values:
                                    items: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                    maxItems: 256
                                    type: array
                                required: [operator]
                                type: object
                            required: [action]
                            type: object
                          maxItems: 256
                          type: array
                        securityContext:
                          properties:
                            allowPrivilegeEscalation: {type: boolean}
                            appArmorProfile:
                              properties:
                                localhostProfile: {maxLength: 65536, type: string}
                                type: {maxLength: 65536, type: string}
                              required: [type]
                              type: object
                            capabilities:
                              properties:
                                add:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                                drop:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            privileged: {type: boolean}
                            procMount: {maxLength: 65536, type: string}
                            readOnlyRootFilesystem: {type: boolean}
                            runAsGroup: {format: int64, type: integer}
                            runAsNonRoot: {type: boolean}
                            runAsUser: {format: int64, type: integer}
                            seLinuxOptions:
                              properties:
                                level: {maxLength: 65536, type: string}
                                role: {maxLength: 65536, type: string}
                                type: {maxLength: 65536, type: string}
                                user: {maxLength: 65536, type: string}
                              type: object
                            seccompProfile:
                              properties:
                                localhostProfile: {maxLength: 65536, type: string}
                                type: {maxLength: 65536, type: string}
                              required: [type]
                              type: object
                            windowsOptions:
                              properties:
                                gmsaCredentialSpec: {maxLength: 65536, type: string}
                                gmsaCredentialSpecName: {maxLength: 65536, type: string}
                                hostProcess: {type: boolean}
                                runAsUserName: {maxLength: 65536, type: string}
                              type: object
                          type: object
                        startupProbe:
                          properties:
                            exec:
                              properties:
                                command:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            failureThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            grpc:
                              properties:
                                port: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                service: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            httpGet:
                              properties:
                                host: {maxLength: 65536, type: string}
                                httpHeaders:
                                  items:
                                    properties:
                                      name: {maxLength: 65536, type: string}
                                      value: {maxLength: 65536, type: string}
                                    required: [name, value]
                                    type: object
                                  maxItems: 256
                                  type: array
                                path: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                scheme: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            initialDelaySeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            periodSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            successThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            tcpSocket:
                              properties:
                                host: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              required: [port]
                              type: object
                            terminationGracePeriodSeconds: {format: int64, type: integer}
                            timeoutSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                          type: object
                        stdin: {type: boolean}
                        stdinOnce: {type: boolean}
                        terminationMessagePath: {maxLength: 65536, type: string}
                        terminationMessagePolicy: {maxLength: 65536, type: string}
                        tty: {type: boolean}
                        volumeDevices:
                          items:
                            properties:
                              devicePath: {maxLength: 65536, type: string}
                              name: {maxLength: 65536, type: string}
                            required: [devicePath, name]
                            type: object
                          maxItems: 256
                          type: array
                        volumeMounts:
                          items:
                            properties:
                              mountPath: {maxLength: 65536, type: string}
                              mountPropagation: {maxLength: 65536, type: string}
                              name: {maxLength: 65536, type: string}
                              readOnly: {type: boolean}
                              recursiveReadOnly: {maxLength: 65536, type: string}
                              subPath: {maxLength: 65536, type: string}
                              subPathExpr: {maxLength: 65536, type: string}
                            required: [mountPath, name]
                            type: object
                          maxItems: 256
                          type: array
                        workingDir: {maxLength: 65536, type: string}
                      required: [name]
                      type: object
                    maxItems: 16
                    type: array
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  nodeSelector:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                  priorityClassName: {maxLength: 253, type: string}
                  runAsUser:
                    default: 999
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self > 0 && self < 2147483648}
                  runtimeClassName: {maxLength: 253, type: string}
                  securityContext:
                    properties:
                      appArmorProfile:
                        properties:
                          localhostProfile: {maxLength: 65536, type: string}
                          type: {maxLength: 65536, type: string}
                        required: [type]
                        type: object
                      fsGroup: {format: int64, type: integer}
                      fsGroupChangePolicy: {maxLength: 65536, type: string}
                      runAsGroup: {format: int64, type: integer}
                      runAsNonRoot: {type: boolean}
                      runAsUser: {format: int64, type: integer}
                      seLinuxChangePolicy: {maxLength: 65536, type: string}
                      seLinuxOptions:
                        properties:
                          level: {maxLength: 65536, type: string}
                          role: {maxLength: 65536, type: string}
                          type: {maxLength: 65536, type: string}
                          user: {maxLength: 65536, type: string}
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile: {maxLength: 65536, type: string}
                          type: {maxLength: 65536, type: string}
                        required: [type]
                        type: object
                      supplementalGroups:
                        items: {format: int64, type: integer}
                        maxItems: 256
                        type: array
                      supplementalGroupsPolicy: {maxLength: 65536, type: string}
                      sysctls:
                        items:
                          properties:
                            name: {maxLength: 65536, type: string}
                            value: {maxLength: 65536, type: string}
                          required: [name, value]
                          type: object
                        maxItems: 256
                        type: array
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec: {maxLength: 65536, type: string}
                          gmsaCredentialSpecName: {maxLength: 65536, type: string}
                          hostProcess: {type: boolean}
                          runAsUserName: {maxLength: 65536, type: string}
                        type: object
                    type: object
                  serviceAccountName: {maxLength: 253, type: string}
                  sidecars:
                    items:
                      properties:
                        args:
                          items: {maxLength: 65536, type: string}
                          maxItems: 256
                          type: array
                        command:
                          items: {maxLength: 65536, type: string}
                          maxItems: 256
                          type: array
                        env:
                          items:
                            properties:
                              name: {maxLength: 65536, type: string}
                              value: {maxLength: 65536, type: string}
                              valueFrom:
                                properties:
                                  configMapKeyRef:
                                    properties:
                                      key: {maxLength: 65536, type: string}
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                    required: [key, name]
                                    type: object
                                  fieldRef:
                                    properties:
                                      apiVersion: {maxLength: 65536, type: string}
                                      fieldPath: {maxLength: 65536, type: string}
                                    required: [fieldPath]
                                    type: object
                                  fileKeyRef:
                                    properties:
                                      key: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                      path: {maxLength: 65536, type: string}
                                      volumeName: {maxLength: 65536, type: string}
                                    required: [key, path, volumeName]
                                    type: object
                                  resourceFieldRef:
                                    properties:
                                      containerName: {maxLength: 65536, type: string}
                                      divisor: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                      resource: {maxLength: 65536, type: string}
                                    required: [resource]
                                    type: object
                                  secretKeyRef:
                                    properties:
                                      key: {maxLength: 65536, type: string}
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                    required: [key, name]
                                    type: object
                                type: object
                            required: [name]
                            type: object
                          maxItems: 256
                          type: array
                        envFrom:
                          items:
                            properties:
                              configMapRef:
                                properties:
                                  name: {maxLength: 65536, type: string}
                                  optional: {type: boolean}
                                required: [name]
                                type: object
                              prefix: {maxLength: 65536, type: string}
                              secretRef:
                                properties:
                                  name: {maxLength: 65536, type: string}
                                  optional: {type: boolean}
                                required: [name]
                                type: object
                            type: object
                          maxItems: 256
                          type: array
                        image: {maxLength: 65536, type: string}
                        imagePullPolicy: {maxLength: 65536, type: string}
                        lifecycle:
                          properties:
                            postStart:
                              properties:
                                exec:
                                  properties:
                                    command:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 256
                                      type: array
                                  type: object
                                httpGet:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    httpHeaders:
                                      items:
                                        properties:
                                          name: {maxLength: 65536, type: string}
                                          value: {maxLength: 65536, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 256
                                      type: array
                                    path: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                    scheme: {maxLength: 65536, type: string}
                                  required: [port]
                                  type: object
                                sleep:
                                  properties:
                                    seconds: {format: int64, type: integer}
                                  required: [seconds]
                                  type: object
                                tcpSocket:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                  required: [port]
                                  type: object
                              type: object
                            preStop:
                              properties:
                                exec:
                                  properties:
                                    command:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 256
                                      type: array
                                  type: object
                                httpGet:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    httpHeaders:
                                      items:
                                        properties:
                                          name: {maxLength: 65536, type: string}
                                          value: {maxLength: 65536, type: string}
                                        required: [name, value]
                                        type: object
                                      maxItems: 256
                                      type: array
                                    path: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                    scheme: {maxLength: 65536, type: string}
                                  required: [port]
                                  type: object
                                sleep:
                                  properties:
                                    seconds: {format: int64, type: integer}
                                  required: [seconds]
                                  type: object
                                tcpSocket:
                                  properties:
                                    host: {maxLength: 65536, type: string}
                                    port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                  required: [port]
                                  type: object
                              type: object
                            stopSignal: {maxLength: 65536, type: string}
                          type: object
                        livenessProbe:
                          properties:
                            exec:
                              properties:
                                command:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            failureThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            grpc:
                              properties:
                                port: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                service: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            httpGet:
                              properties:
                                host: {maxLength: 65536, type: string}
                                httpHeaders:
                                  items:
                                    properties:
                                      name: {maxLength: 65536, type: string}
                                      value: {maxLength: 65536, type: string}
                                    required: [name, value]
                                    type: object
                                  maxItems: 256
                                  type: array
                                path: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                scheme: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            initialDelaySeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            periodSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            successThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            tcpSocket:
                              properties:
                                host: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              required: [port]
                              type: object
                            terminationGracePeriodSeconds: {format: int64, type: integer}
                            timeoutSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                          type: object
                        name:
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - {rule: '!(self in [''mysqld'', ''agent''])'}
                        ports:
                          items:
                            properties:
                              containerPort: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              hostIP: {maxLength: 65536, type: string}
                              hostPort: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                              name: {maxLength: 65536, type: string}
                              protocol: {maxLength: 65536, type: string}
                            required: [containerPort]
                            type: object
                          maxItems: 256
                          type: array
                        readinessProbe:
                          properties:
                            exec:
                              properties:
                                command:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            failureThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            grpc:
                              properties:
                                port: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                service: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            httpGet:
                              properties:
                                host: {maxLength: 65536, type: string}
                                httpHeaders:
                                  items:
                                    properties:
                                      name: {maxLength: 65536, type: string}
                                      value: {maxLength: 65536, type: string}
                                    required: [name, value]
                                    type: object
                                  maxItems: 256
                                  type: array
                                path: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                scheme: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            initialDelaySeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            periodSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            successThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            tcpSocket:
                              properties:
                                host: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              required: [port]
                              type: object
                            terminationGracePeriodSeconds: {format: int64, type: integer}
                            timeoutSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                          type: object
                        resizePolicy:
                          items:
                            properties:
                              resourceName: {maxLength: 65536, type: string}
                              restartPolicy: {maxLength: 65536, type: string}
                            required: [resourceName, restartPolicy]
                            type: object
                          maxItems: 256
                          type: array
                        resources:
                          properties:
                            claims:
                              items:
                                properties:
                                  name: {maxLength: 65536, type: string}
                                  request: {maxLength: 65536, type: string}
                                required: [name]
                                type: object
                              maxItems: 256
                              type: array
                            limits:
                              additionalProperties: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              maxProperties: 256
                              type: object
                            requests:
                              additionalProperties: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              maxProperties: 256
                              type: object
                          type: object
                        restartPolicy: {maxLength: 65536, type: string}
                        restartPolicyRules:
                          items:
                            properties:
                              action: {maxLength: 65536, type: string}
                              exitCodes:
                                properties:
                                  operator: {maxLength: 65536, type: string}
                                  values:
                                    items: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                    maxItems: 256
                                    type: array
                                required: [operator]
                                type: object
                            required: [action]
                            type: object
                          maxItems: 256
                          type: array
                        securityContext:
                          properties:
                            allowPrivilegeEscalation: {type: boolean}
                            appArmorProfile:
                              properties:
                                localhostProfile: {maxLength: 65536, type: string}
                                type: {maxLength: 65536, type: string}
                              required: [type]
                              type: object
                            capabilities:
                              properties:
                                add:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                                drop:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            privileged: {type: boolean}
                            procMount: {maxLength: 65536, type: string}
                            readOnlyRootFilesystem: {type: boolean}
                            runAsGroup: {format: int64, type: integer}
                            runAsNonRoot: {type: boolean}
                            runAsUser: {format: int64, type: integer}
                            seLinuxOptions:
                              properties:
                                level: {maxLength: 65536, type: string}
                                role: {maxLength: 65536, type: string}
                                type: {maxLength: 65536, type: string}
                                user: {maxLength: 65536, type: string}
                              type: object
                            seccompProfile:
                              properties:
                                localhostProfile: {maxLength: 65536, type: string}
                                type: {maxLength: 65536, type: string}
                              required: [type]
                              type: object
                            windowsOptions:
                              properties:
                                gmsaCredentialSpec: {maxLength: 65536, type: string}
                                gmsaCredentialSpecName: {maxLength: 65536, type: string}
                                hostProcess: {type: boolean}
                                runAsUserName: {maxLength: 65536, type: string}
                              type: object
                          type: object
                        startupProbe:
                          properties:
                            exec:
                              properties:
                                command:
                                  items: {maxLength: 65536, type: string}
                                  maxItems: 256
                                  type: array
                              type: object
                            failureThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            grpc:
                              properties:
                                port: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                service: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            httpGet:
                              properties:
                                host: {maxLength: 65536, type: string}
                                httpHeaders:
                                  items:
                                    properties:
                                      name: {maxLength: 65536, type: string}
                                      value: {maxLength: 65536, type: string}
                                    required: [name, value]
                                    type: object
                                  maxItems: 256
                                  type: array
                                path: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                scheme: {maxLength: 65536, type: string}
                              required: [port]
                              type: object
                            initialDelaySeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            periodSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            successThreshold: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            tcpSocket:
                              properties:
                                host: {maxLength: 65536, type: string}
                                port: {maxLength: 65536, x-kubernetes-int-or-string: true}
                              required: [port]
                              type: object
                            terminationGracePeriodSeconds: {format: int64, type: integer}
                            timeoutSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                          type: object
                        stdin: {type: boolean}
                        stdinOnce: {type: boolean}
                        terminationMessagePath: {maxLength: 65536, type: string}
                        terminationMessagePolicy: {maxLength: 65536, type: string}
                        tty: {type: boolean}
                        volumeDevices:
                          items:
                            properties:
                              devicePath: {maxLength: 65536, type: string}
                              name: {maxLength: 65536, type: string}
                            required: [devicePath, name]
                            type: object
                          maxItems: 256
                          type: array
                        volumeMounts:
                          items:
                            properties:
                              mountPath: {maxLength: 65536, type: string}
                              mountPropagation: {maxLength: 65536, type: string}
                              name: {maxLength: 65536, type: string}
                              readOnly: {type: boolean}
                              recursiveReadOnly: {maxLength: 65536, type: string}
                              subPath: {maxLength: 65536, type: string}
                              subPathExpr: {maxLength: 65536, type: string}
                            required: [mountPath, name]
                            type: object
                          maxItems: 256
                          type: array
                        workingDir: {maxLength: 65536, type: string}
                      required: [name]
                      type: object
                    maxItems: 16
                    type: array
                  terminationGracePeriodSeconds:
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 40 && self <= 86400}
                  tolerations:
                    items:
                      properties:
                        effect: {maxLength: 65536, type: string}
                        key: {maxLength: 65536, type: string}
                        operator: {maxLength: 65536, type: string}
                        tolerationSeconds: {format: int64, type: integer}
                        value: {maxLength: 65536, type: string}
                      type: object
                    maxItems: 65536
                    type: array
                  topologySpreadConstraints:
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key: {maxLength: 65536, type: string}
                                  operator: {maxLength: 65536, type: string}
                                  values:
                                    items: {maxLength: 65536, type: string}
                                    maxItems: 65536
                                    type: array
                                required: [key, operator]
                                type: object
                              maxItems: 65536
                              type: array
                            matchLabels:
                              additionalProperties: {maxLength: 65536, type: string}
                              maxProperties: 65536
                              type: object
                          type: object
                        matchLabelKeys:
                          items: {maxLength: 65536, type: string}
                          maxItems: 65536
                          type: array
                        maxSkew: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                        minDomains: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                        nodeAffinityPolicy: {maxLength: 65536, type: string}
                        nodeTaintsPolicy: {maxLength: 65536, type: string}
                        topologyKey: {maxLength: 65536, type: string}
                        whenUnsatisfiable: {maxLength: 65536, type: string}
                      required: [maxSkew, topologyKey, whenUnsatisfiable]
                      type: object
                    maxItems: 65536
                    type: array
                  volumeMounts:
                    items:
                      properties:
                        mountPath: {maxLength: 65536, type: string}
                        mountPropagation: {maxLength: 65536, type: string}
                        name: {maxLength: 65536, type: string}
                        readOnly: {type: boolean}
                        recursiveReadOnly: {maxLength: 65536, type: string}
                        subPath: {maxLength: 65536, type: string}
                        subPathExpr: {maxLength: 65536, type: string}
                      required: [mountPath, name]
                      type: object
                    maxItems: 256
                    type: array
                  volumes:
                    items:
                      properties:
                        awsElasticBlockStore:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            partition: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            readOnly: {type: boolean}
                            volumeID: {maxLength: 65536, type: string}
                          required: [volumeID]
                          type: object
                        azureDisk:
                          properties:
                            cachingMode: {maxLength: 65536, type: string}
                            diskName: {maxLength: 65536, type: string}
                            diskURI: {maxLength: 65536, type: string}
                            fsType: {maxLength: 65536, type: string}
                            kind: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                          required: [diskName, diskURI]
                          type: object
                        azureFile:
                          properties:
                            readOnly: {type: boolean}
                            secretName: {maxLength: 65536, type: string}
                            shareName: {maxLength: 65536, type: string}
                          required: [secretName, shareName]
                          type: object
                        cephfs:
                          properties:
                            monitors:
                              items: {maxLength: 65536, type: string}
                              maxItems: 256
                              type: array
                            path: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            secretFile: {maxLength: 65536, type: string}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            user: {maxLength: 65536, type: string}
                          required: [monitors]
                          type: object
                        cinder:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            volumeID: {maxLength: 65536, type: string}
                          required: [volumeID]
                          type: object
                        configMap:
                          properties:
                            defaultMode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            items:
                              items:
                                properties:
                                  key: {maxLength: 65536, type: string}
                                  mode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                  path: {maxLength: 65536, type: string}
                                required: [key, path]
                                type: object
                              maxItems: 256
                              type: array
                            name: {maxLength: 65536, type: string}
                            optional: {type: boolean}
                          required: [name]
                          type: object
                        csi:
                          properties:
                            driver: {maxLength: 65536, type: string}
                            fsType: {maxLength: 65536, type: string}
                            nodePublishSecretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            readOnly: {type: boolean}
                            volumeAttributes:
                              additionalProperties: {maxLength: 65536, type: string}
                              maxProperties: 256
                              type: object
                          required: [driver]
                          type: object
                        downwardAPI:
                          properties:
                            defaultMode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            items:
                              items:
                                properties:
                                  fieldRef:
                                    properties:
                                      apiVersion: {maxLength: 65536, type: string}
                                      fieldPath: {maxLength: 65536, type: string}
                                    required: [fieldPath]
                                    type: object
                                  mode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                  path: {maxLength: 65536, type: string}
                                  resourceFieldRef:
                                    properties:
                                      containerName: {maxLength: 65536, type: string}
                                      divisor: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                      resource: {maxLength: 65536, type: string}
                                    required: [resource]
                                    type: object
                                required: [path]
                                type: object
                              maxItems: 256
                              type: array
                          type: object
                        emptyDir:
                          properties:
                            medium: {maxLength: 65536, type: string}
                            sizeLimit: {maxLength: 65536, x-kubernetes-int-or-string: true}
                          type: object
                        ephemeral:
                          properties:
                            volumeClaimTemplate:
                              properties:
                                metadata:
                                  properties:
                                    annotations:
                                      additionalProperties: {maxLength: 65536, type: string}
                                      maxProperties: 256
                                      type: object
                                    labels:
                                      additionalProperties: {maxLength: 65536, type: string}
                                      maxProperties: 256
                                      type: object
                                  type: object
                                spec:
                                  properties:
                                    accessModes:
                                      items: {maxLength: 65536, type: string}
                                      maxItems: 256
                                      type: array
                                    dataSource:
                                      properties:
                                        apiGroup: {maxLength: 65536, type: string}
                                        kind: {maxLength: 65536, type: string}
                                        name: {maxLength: 65536, type: string}
                                      required: [kind, name]
                                      type: object
                                    dataSourceRef:
                                      properties:
                                        apiGroup: {maxLength: 65536, type: string}
                                        kind: {maxLength: 65536, type: string}
                                        name: {maxLength: 65536, type: string}
                                        namespace: {maxLength: 65536, type: string}
                                      required: [kind, name]
                                      type: object
                                    resources:
                                      properties:
                                        limits:
                                          additionalProperties: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                          maxProperties: 256
                                          type: object
                                        requests:
                                          additionalProperties: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                          maxProperties: 256
                                          type: object
                                      type: object
                                    selector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {maxLength: 65536, type: string}
                                              operator: {maxLength: 65536, type: string}
                                              values:
                                                items: {maxLength: 65536, type: string}
                                                maxItems: 256
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          maxItems: 256
                                          type: array
                                        matchLabels:
                                          additionalProperties: {maxLength: 65536, type: string}
                                          maxProperties: 256
                                          type: object
                                      type: object
                                    storageClassName: {maxLength: 65536, type: string}
                                    volumeAttributesClassName: {maxLength: 65536, type: string}
                                    volumeMode: {maxLength: 65536, type: string}
                                    volumeName: {maxLength: 65536, type: string}
                                  type: object
                              required: [spec]
                              type: object
                          type: object
                        fc:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            lun: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            readOnly: {type: boolean}
                            targetWWNs:
                              items: {maxLength: 65536, type: string}
                              maxItems: 256
                              type: array
                            wwids:
                              items: {maxLength: 65536, type: string}
                              maxItems: 256
                              type: array
                          type: object
                        flexVolume:
                          properties:
                            driver: {maxLength: 65536, type: string}
                            fsType: {maxLength: 65536, type: string}
                            options:
                              additionalProperties: {maxLength: 65536, type: string}
                              maxProperties: 256
                              type: object
                            readOnly: {type: boolean}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                          required: [driver]
                          type: object
                        flocker:
                          properties:
                            datasetName: {maxLength: 65536, type: string}
                            datasetUUID: {maxLength: 65536, type: string}
                          type: object
                        gcePersistentDisk:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            partition: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            pdName: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                          required: [pdName]
                          type: object
                        gitRepo:
                          properties:
                            directory: {maxLength: 65536, type: string}
                            repository: {maxLength: 65536, type: string}
                            revision: {maxLength: 65536, type: string}
                          required: [repository]
                          type: object
                        glusterfs:
                          properties:
                            endpoints: {maxLength: 65536, type: string}
                            path: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                          required: [endpoints, path]
                          type: object
                        hostPath:
                          properties:
                            path: {maxLength: 65536, type: string}
                            type: {maxLength: 65536, type: string}
                          required: [path]
                          type: object
                        image:
                          properties:
                            pullPolicy: {maxLength: 65536, type: string}
                            reference: {maxLength: 65536, type: string}
                          type: object
                        iscsi:
                          properties:
                            chapAuthDiscovery: {type: boolean}
                            chapAuthSession: {type: boolean}
                            fsType: {maxLength: 65536, type: string}
                            initiatorName: {maxLength: 65536, type: string}
                            iqn: {maxLength: 65536, type: string}
                            iscsiInterface: {maxLength: 65536, type: string}
                            lun: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            portals:
                              items: {maxLength: 65536, type: string}
                              maxItems: 256
                              type: array
                            readOnly: {type: boolean}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            targetPortal: {maxLength: 65536, type: string}
                          required: [iqn, lun, targetPortal]
                          type: object
                        name:
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - {rule: '!(self in [''data'', ''run'', ''bin'', ''config'', ''tls'', ''app''])'}
                        nfs:
                          properties:
                            path: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            server: {maxLength: 65536, type: string}
                          required: [path, server]
                          type: object
                        persistentVolumeClaim:
                          properties:
                            claimName: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                          required: [claimName]
                          type: object
                        photonPersistentDisk:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            pdID: {maxLength: 65536, type: string}
                          required: [pdID]
                          type: object
                        portworxVolume:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            volumeID: {maxLength: 65536, type: string}
                          required: [volumeID]
                          type: object
                        projected:
                          properties:
                            defaultMode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            sources:
                              items:
                                properties:
                                  clusterTrustBundle:
                                    properties:
                                      labelSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key: {maxLength: 65536, type: string}
                                                operator: {maxLength: 65536, type: string}
                                                values:
                                                  items: {maxLength: 65536, type: string}
                                                  maxItems: 256
                                                  type: array
                                              required: [key, operator]
                                              type: object
                                            maxItems: 256
                                            type: array
                                          matchLabels:
                                            additionalProperties: {maxLength: 65536, type: string}
                                            maxProperties: 256
                                            type: object
                                        type: object
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                      path: {maxLength: 65536, type: string}
                                      signerName: {maxLength: 65536, type: string}
                                    required: [path]
                                    type: object
                                  configMap:
                                    properties:
                                      items:
                                        items:
                                          properties:
                                            key: {maxLength: 65536, type: string}
                                            mode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                            path: {maxLength: 65536, type: string}
                                          required: [key, path]
                                          type: object
                                        maxItems: 256
                                        type: array
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                    required: [name]
                                    type: object
                                  downwardAPI:
                                    properties:
                                      items:
                                        items:
                                          properties:
                                            fieldRef:
                                              properties:
                                                apiVersion: {maxLength: 65536, type: string}
                                                fieldPath: {maxLength: 65536, type: string}
                                              required: [fieldPath]
                                              type: object
                                            mode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                            path: {maxLength: 65536, type: string}
                                            resourceFieldRef:
                                              properties:
                                                containerName: {maxLength: 65536, type: string}
                                                divisor: {maxLength: 65536, x-kubernetes-int-or-string: true}
                                                resource: {maxLength: 65536, type: string}
                                              required: [resource]
                                              type: object
                                          required: [path]
                                          type: object
                                        maxItems: 256
                                        type: array
                                    type: object
                                  podCertificate:
                                    properties:
                                      certificateChainPath: {maxLength: 65536, type: string}
                                      credentialBundlePath: {maxLength: 65536, type: string}
                                      keyPath: {maxLength: 65536, type: string}
                                      keyType: {maxLength: 65536, type: string}
                                      maxExpirationSeconds: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                      signerName: {maxLength: 65536, type: string}
                                      userAnnotations:
                                        additionalProperties: {maxLength: 65536, type: string}
                                        maxProperties: 256
                                        type: object
                                    required: [keyType, signerName]
                                    type: object
                                  secret:
                                    properties:
                                      items:
                                        items:
                                          properties:
                                            key: {maxLength: 65536, type: string}
                                            mode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                            path: {maxLength: 65536, type: string}
                                          required: [key, path]
                                          type: object
                                        maxItems: 256
                                        type: array
                                      name: {maxLength: 65536, type: string}
                                      optional: {type: boolean}
                                    required: [name]
                                    type: object
                                  serviceAccountToken:
                                    properties:
                                      audience: {maxLength: 65536, type: string}
                                      expirationSeconds: {format: int64, type: integer}
                                      path: {maxLength: 65536, type: string}
                                    required: [path]
                                    type: object
                                type: object
                              maxItems: 256
                              type: array
                          type: object
                        quobyte:
                          properties:
                            group: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            registry: {maxLength: 65536, type: string}
                            tenant: {maxLength: 65536, type: string}
                            user: {maxLength: 65536, type: string}
                            volume: {maxLength: 65536, type: string}
                          required: [registry, volume]
                          type: object
                        rbd:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            image: {maxLength: 65536, type: string}
                            keyring: {maxLength: 65536, type: string}
                            monitors:
                              items: {maxLength: 65536, type: string}
                              maxItems: 256
                              type: array
                            pool: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            user: {maxLength: 65536, type: string}
                          required: [image, monitors]
                          type: object
                        scaleIO:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            gateway: {maxLength: 65536, type: string}
                            protectionDomain: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            sslEnabled: {type: boolean}
                            storageMode: {maxLength: 65536, type: string}
                            storagePool: {maxLength: 65536, type: string}
                            system: {maxLength: 65536, type: string}
                            volumeName: {maxLength: 65536, type: string}
                          required: [gateway, secretRef, system]
                          type: object
                        secret:
                          properties:
                            defaultMode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                            items:
                              items:
                                properties:
                                  key: {maxLength: 65536, type: string}
                                  mode: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                                  path: {maxLength: 65536, type: string}
                                required: [key, path]
                                type: object
                              maxItems: 256
                              type: array
                            optional: {type: boolean}
                            secretName: {maxLength: 65536, type: string}
                          type: object
                        storageos:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            readOnly: {type: boolean}
                            secretRef:
                              properties:
                                name: {maxLength: 65536, type: string}
                              required: [name]
                              type: object
                            volumeName: {maxLength: 65536, type: string}
                            volumeNamespace: {maxLength: 65536, type: string}
                          type: object
                        vsphereVolume:
                          properties:
                            fsType: {maxLength: 65536, type: string}
                            storagePolicyID: {maxLength: 65536, type: string}
                            storagePolicyName: {maxLength: 65536, type: string}
                            volumePath: {maxLength: 65536, type: string}
                          required: [volumePath]
                          type: object
                      required: [name]
                      type: object
                      x-kubernetes-validations:
                      - {rule: self.name != 'tmp' || has(self.emptyDir) || has(self.ephemeral)}
                    maxItems: 32
                    type: array
                type: object
              primaryService:
                default: {type: ClusterIP}
                properties:
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  externalTrafficPolicy:
                    enum: [Cluster, Local]
                    type: string
                  internalTrafficPolicy:
                    enum: [Cluster, Local]
                    type: string
                  ipFamilyPolicy:
                    enum: [SingleStack, PreferDualStack, RequireDualStack]
                    type: string
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  loadBalancerClass: {maxLength: 65536, type: string}
                  loadBalancerSourceRanges:
                    items:
                      maxLength: 49
                      type: string
                      x-kubernetes-validations:
                      - {rule: isCIDR(self)}
                    maxItems: 256
                    type: array
                  nodePort:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 65535}
                  type:
                    default: ClusterIP
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
                x-kubernetes-validations:
                - {rule: self.type == 'LoadBalancer' || !(has(self.loadBalancerSourceRanges) && size(self.loadBalancerSourceRanges) > 0 || has(self.loadBalancerClass))}
                - {rule: self.type != 'ClusterIP' || !(has(self.externalTrafficPolicy) || has(self.nodePort))}
              proxy:
                properties:
                  allowFrom:
                    items:
                      properties:
                        ipBlock:
                          properties:
                            cidr: {maxLength: 65536, type: string}
                            except:
                              items: {maxLength: 65536, type: string}
                              maxItems: 256
                              type: array
                          required: [cidr]
                          type: object
                        namespaceSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key: {maxLength: 65536, type: string}
                                  operator: {maxLength: 65536, type: string}
                                  values:
                                    items: {maxLength: 65536, type: string}
                                    maxItems: 256
                                    type: array
                                required: [key, operator]
                                type: object
                              maxItems: 256
                              type: array
                            matchLabels:
                              additionalProperties: {maxLength: 65536, type: string}
                              maxProperties: 256
                              type: object
                          type: object
                        podSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key: {maxLength: 65536, type: string}
                                  operator: {maxLength: 65536, type: string}
                                  values:
                                    items: {maxLength: 65536, type: string}
                                    maxItems: 256
                                    type: array
                                required: [key, operator]
                                type: object
                              maxItems: 256
                              type: array
                            matchLabels:
                              additionalProperties: {maxLength: 65536, type: string}
                              maxProperties: 256
                              type: object
                          type: object
                      type: object
                    maxItems: 256
                    type: array
                  harmlessObjects:
                    items:
                      maxLength: 140
                      type: string
                      x-kubernetes-validations:
                      - {rule: 'self.matches(''^ *[^.,% ]+[.][^.,% ]+ *$'')'}
                    maxItems: 256
                    type: array
                  maxConnections:
                    default: 10000
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 100000}
                  replicas:
                    default: 2
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 32}
                  resources:
                    properties:
                      limits:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                      requests:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                    type: object
                  service:
                    default: {type: ClusterIP}
                    properties:
                      annotations:
                        additionalProperties: {maxLength: 8192, type: string}
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                        - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                      externalTrafficPolicy:
                        enum: [Cluster, Local]
                        type: string
                      internalTrafficPolicy:
                        enum: [Cluster, Local]
                        type: string
                      ipFamilyPolicy:
                        enum: [SingleStack, PreferDualStack, RequireDualStack]
                        type: string
                      labels:
                        additionalProperties: {maxLength: 63, type: string}
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                        - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                        - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                      loadBalancerClass: {maxLength: 65536, type: string}
                      loadBalancerSourceRanges:
                        items:
                          maxLength: 49
                          type: string
                          x-kubernetes-validations:
                          - {rule: isCIDR(self)}
                        maxItems: 256
                        type: array
                      nodePort:
                        format: int32
                        maximum: 2147483647.0
                        minimum: -2147483648.0
                        type: integer
                        x-kubernetes-validations:
                        - {rule: self >= 1 && self <= 65535}
                      type:
                        default: ClusterIP
                        enum: [ClusterIP, NodePort, LoadBalancer]
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - {rule: self.type == 'LoadBalancer' || !(has(self.loadBalancerSourceRanges) && size(self.loadBalancerSourceRanges) > 0 ||
                        has(self.loadBalancerClass))}
                    - {rule: self.type != 'ClusterIP' || !(has(self.externalTrafficPolicy) || has(self.nodePort))}
                type: object
              reads:
                default: Available
                enum: [Available, Strict]
                type: string
              rebuild:
                default: {keepArchiveFor: 30d, keepOldVolumeFor: 24h, policy: Auto}
                properties:
                  keepArchiveFor:
                    default: 30d
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
                  keepOldVolumeFor:
                    default: 24h
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
                  policy:
                    default: Auto
                    enum: [Auto, Manual]
                    type: string
                type: object
              replicaService:
                default: {type: ClusterIP}
                properties:
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  externalTrafficPolicy:
                    enum: [Cluster, Local]
                    type: string
                  internalTrafficPolicy:
                    enum: [Cluster, Local]
                    type: string
                  ipFamilyPolicy:
                    enum: [SingleStack, PreferDualStack, RequireDualStack]
                    type: string
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  loadBalancerClass: {maxLength: 65536, type: string}
                  loadBalancerSourceRanges:
                    items:
                      maxLength: 49
                      type: string
                      x-kubernetes-validations:
                      - {rule: isCIDR(self)}
                    maxItems: 256
                    type: array
                  nodePort:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 65535}
                  type:
                    default: ClusterIP
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
                x-kubernetes-validations:
                - {rule: self.type == 'LoadBalancer' || !(has(self.loadBalancerSourceRanges) && size(self.loadBalancerSourceRanges) > 0 || has(self.loadBalancerClass))}
                - {rule: self.type != 'ClusterIP' || !(has(self.externalTrafficPolicy) || has(self.nodePort))}
              replicas:
                default: 3
                format: int32
                maximum: 2147483647.0
                minimum: -2147483648.0
                type: integer
                x-kubernetes-validations:
                - {rule: self >= 1 && self <= 9}
              resources:
                default: {}
                properties:
                  limits:
                    additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                    maxProperties: 16
                    type: object
                  requests:
                    additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                    maxProperties: 16
                    type: object
                type: object
              restore:
                properties:
                  backup:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[A-Za-z0-9][A-Za-z0-9._-]*$'')'}
                  beforeGtid:
                    maxLength: 96
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9A-Fa-f]{8}(-[0-9A-Fa-f]{4}){3}-[0-9A-Fa-f]{12}(:[A-Za-z_][A-Za-z0-9_]{0,31})?:[1-9][0-9]{0,18}$'')'}
                  cluster:
                    maxLength: 170
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[a-z0-9-]+(/[a-z0-9-]+(/[0-9A-Za-z-]+)?)?$'')'}
                  databases:
                    items: {maxLength: 64, type: string}
                    maxItems: 64
                    type: array
                    x-kubernetes-validations:
                    - {rule: 'self.all(name, size(name) > 0)'}
                  store:
                    properties:
                      encryption:
                        properties:
                          kmsKeyId: {maxLength: 2048, type: string}
                          type:
                            enum: [AES256, KMS]
                            type: string
                        required: [type]
                        type: object
                        x-kubernetes-validations:
                        - {rule: '!has(self.kmsKeyId) || self.type == ''KMS'''}
                      encryptionSecretName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                      endpoint:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^https?://[^\s@?#]+$'')'}
                      region: {maxLength: 64, type: string}
                      secretName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                      serviceAccountName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                      url:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^(s3|gs|az|pvc)://[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9_=-][A-Za-z0-9._=-]*)*/?$'')'}
                    required: [url]
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.url.startsWith(''pvc://'') || has(self.secretName) || has(self.serviceAccountName)'}
                    - {rule: '!self.url.startsWith(''pvc://'') || !(has(self.secretName) || has(self.endpoint) || has(self.region))'}
                    - {rule: '!has(self.encryption) || self.url.startsWith(''s3://'')'}
                  time:
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^\s*[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt]| +)([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?([^0-9:.]|$)'')
                        && !format.date().validate(self.find(''[0-9-]{10}'')).hasValue()'}
                    - {rule: '!self.matches(r''^\s*[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt]| +)([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?([^0-9:.]|$)'')
                        || self.matches(r''^\s*[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt]| +)([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?
                        *([Zz]|[Uu][Tt][Cc]|[Gg][Mm][Tt]|[+-](([01]?[0-9]|2[0-3])(:[0-5][0-9])?|([01][0-9]|2[0-3])[0-5][0-9])( [A-Z]{3,5})?)\s*$'')'}
                required: [cluster, store]
                type: object
                x-kubernetes-validations:
                - {rule: '!has(self.time) || !has(self.beforeGtid)'}
              source:
                properties:
                  accept:
                    items:
                      enum: [IncompleteComparison, PossibleWrites, PendingComparison]
                      type: string
                    maxItems: 8
                    type: array
                  compress: {type: boolean}
                  copyConnections:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 16}
                  demote:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[A-Za-z0-9._-]+$'')'}
                  host:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$'')'}
                  maxMiBPerSecond:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1}
                  port:
                    default: 3306
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 65535}
                  promote:
                    enum: [WhenCaughtUp, WhenDemoted, Force]
                    type: string
                  promoteAfter: {maxLength: 63, type: string}
                  secretName:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                  seed:
                    default: Auto
                    enum: [Auto, Clone, Logical]
                    type: string
                  tls:
                    default: VerifyIdentity
                    enum: [VerifyIdentity, VerifyCA, Required, Disabled]
                    type: string
                required: [host, secretName]
                type: object
              storage:
                properties:
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  autoExpand:
                    properties:
                      maxSize: {maxLength: 32, x-kubernetes-int-or-string: true}
                      stepPercent:
                        default: 25
                        format: int32
                        maximum: 2147483647.0
                        minimum: -2147483648.0
                        type: integer
                        x-kubernetes-validations:
                        - {rule: self >= 10 && self <= 200}
                      thresholdPercent:
                        default: 50
                        format: int32
                        maximum: 2147483647.0
                        minimum: -2147483648.0
                        type: integer
                        x-kubernetes-validations:
                        - {rule: self >= 10 && self <= 90}
                    required: [maxSize]
                    type: object
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  replaceVolumes: {type: boolean}
                  size:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))}
                  storageClassName: {maxLength: 253, type: string}
                required: [size]
                type: object
                x-kubernetes-validations:
                - {rule: '!has(self.autoExpand) || !isQuantity(string(self.size)) || (isQuantity(string(self.autoExpand.maxSize)) && quantity(string(self.autoExpand.maxSize)).compareTo(quantity(string(self.size)))
                    >= 0)'}
              tls:
                properties:
                  caRotation: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                  caRotationConfirmed: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                  dnsNames:
                    items:
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - {rule: 'self.matches(r''^(\*\.)?[a-z0-9-]+(\.[a-z0-9-]+)*$'')'}
                    maxItems: 32
                    type: array
                  ipAddresses:
                    items:
                      maxLength: 45
                      type: string
                      x-kubernetes-validations:
                      - {rule: isIP(self)}
                    maxItems: 32
                    type: array
                  secretName:
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[a-z0-9][a-z0-9.-]*$'')'}
                type: object
                x-kubernetes-validations:
                - {rule: '!has(self.secretName) || !(has(self.dnsNames) && size(self.dnsNames) > 0 || has(self.ipAddresses) && size(self.ipAddresses)
                    > 0)'}
            required: [image, storage]
            type: object
            x-kubernetes-validations:
            - {rule: self.replicas > 1 || oldSelf.replicas == 1 || self.durability.acknowledge != 'Fsynced'}
            - {rule: '!has(self.restore) || !has(self.adopt)'}
            - {rule: '!has(self.source) || !has(self.restore) || !has(self.restore.databases)'}
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', reason: Unseen, status: Unknown, type: Ready}
              observedGeneration: 0
              situation: Unseen
              why: 'The operator has not reconciled this resource yet. If this persists, check that it is running and watches this namespace:
                kubectl get deployments,pods --all-namespaces -l app.kubernetes.io/name=katazuke'
            properties:
              backup:
                properties:
                  encryption:
                    properties:
                      currentKey: {maxLength: 1572864, type: string}
                      missingKeys:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                      neededKeys:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                      plaintextRemains: {type: boolean}
                      recoveryKeys:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                      removedRecoveryKeys:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                    required: [plaintextRemains]
                    type: object
                  inexactPeriods:
                    items:
                      properties:
                        cause: {maxLength: 1572864, type: string}
                        from: {format: date-time, maxLength: 1572864, type: string}
                        until: {format: date-time, maxLength: 1572864, type: string}
                      required: [cause, from]
                      type: object
                    maxItems: 65536
                    type: array
                  newest:
                    items:
                      properties:
                        id: {maxLength: 1572864, type: string}
                        inexact: {maxLength: 1572864, type: string}
                        name: {maxLength: 1572864, type: string}
                        sizeBytes: {format: int64, minimum: 0.0, type: integer}
                        takenAt: {format: date-time, maxLength: 1572864, type: string}
                        verification:
                          enum: [Passed, Failed, Skipped]
                          type: string
                      required: [id, name, sizeBytes, takenAt, verification]
                      type: object
                    maxItems: 65536
                    type: array
                  restorableFrom: {format: date-time, maxLength: 1572864, type: string}
                  restoreEstimate: {maxLength: 1572864, type: string}
                  schedule: {maxLength: 1572864, type: string}
                  series:
                    items:
                      properties:
                        firstId: {maxLength: 1572864, type: string}
                        firstTakenAt: {format: date-time, maxLength: 1572864, type: string}
                        image: {maxLength: 1572864, type: string}
                        version: {maxLength: 1572864, type: string}
                      required: [firstId, firstTakenAt, version]
                      type: object
                    maxItems: 65536
                    type: array
                  unrestoredPredecessor: {maxLength: 1572864, type: string}
                type: object
              backupState: {maxLength: 1572864, type: string}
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
              disruption:
                properties:
                  limitReached: {type: boolean}
                  message: {maxLength: 1572864, type: string}
                  reason: {maxLength: 1572864, type: string}
                  since: {format: date-time, maxLength: 1572864, type: string}
                required: [limitReached, message, reason, since]
                type: object
              ha:
                properties:
                  ackers:
                    items:
                      properties:
                        incarnation: {maxLength: 1572864, type: string}
                        ordinal: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        uuid: {maxLength: 1572864, type: string}
                      required: [incarnation, ordinal, uuid]
                      type: object
                    maxItems: 65536
                    type: array
                  acknowledge:
                    enum: [Received, Fsynced]
                    type: string
                  adopted: {format: int64, minimum: 0.0, type: integer}
                  bootstrap:
                    properties:
                      ordinal: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                      volume: {maxLength: 1572864, type: string}
                    required: [ordinal, volume]
                    type: object
                  demotion:
                    properties:
                      awaitsPeer: {type: boolean}
                      declined: {maxLength: 1572864, type: string}
                      hasPeer: {type: boolean}
                      ids:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                      servers:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                      willPromote: {type: boolean}
                      withdrawn: {type: boolean}
                    type: object
                  deposed:
                    items:
                      properties:
                        epoch: {format: int64, minimum: 0.0, type: integer}
                        kept: {maxLength: 1572864, type: string}
                        strict: {type: boolean}
                        unasked: {type: boolean}
                        uuid: {maxLength: 1572864, type: string}
                        why: {maxLength: 1572864, type: string}
                      required: [epoch, kept, strict, uuid]
                      type: object
                    maxItems: 65536
                    type: array
                  differences:
                    items:
                      properties:
                        cause:
                          properties:
                            atSeconds: {format: int64, minimum: 0.0, type: integer}
                            gtid: {maxLength: 1572864, type: string}
                          required: [atSeconds, gtid]
                          type: object
                        failedGtid: {maxLength: 1572864, type: string}
                        foundAtSeconds: {format: int64, minimum: 0.0, type: integer}
                        generation: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        kind:
                          enum: [Rows, Object]
                          type: string
                        object: {maxLength: 1572864, type: string}
                        onlyAccounts: {type: boolean}
                        ordinal: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        overruled: {type: boolean}
                        primary: {maxLength: 1572864, type: string}
                        since: {format: int64, minimum: 0.0, type: integer}
                        state:
                          enum: [Marked, Repaired, Cleared]
                          type: string
                        uuid: {maxLength: 1572864, type: string}
                        witnesses:
                          items: {maxLength: 1572864, type: string}
                          maxItems: 65536
                          type: array
                      required: [foundAtSeconds, generation, object, ordinal, primary, since, state]
                      type: object
                    maxItems: 65536
                    type: array
                  enforce:
                    enum: [Received, Fsynced]
                    type: string
                  epoch: {format: int64, minimum: 0.0, type: integer}
                  givenUp:
                    items:
                      properties:
                        generation: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        ordinal: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        volume: {maxLength: 1572864, type: string}
                      required: [generation, ordinal, volume]
                      type: object
                    maxItems: 65536
                    type: array
                  handledConsents:
                    items: {maxLength: 1572864, type: string}
                    maxItems: 65536
                    type: array
                  handledRequests:
                    items: {maxLength: 1572864, type: string}
                    maxItems: 65536
                    type: array
                  k: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                  notStrict: {format: int64, minimum: 0.0, type: integer}
                  primary:
                    properties:
                      incarnation: {maxLength: 1572864, type: string}
                      ordinal: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                      uuid: {maxLength: 1572864, type: string}
                    required: [ordinal, uuid]
                    type: object
                  standby: {type: boolean}
                  transition:
                    properties:
                      from: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                      id: {maxLength: 1572864, type: string}
                      kind:
                        enum: [Failover, Switchover, Reconfigure]
                        type: string
                      out:
                        items: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        maxItems: 65536
                        type: array
                      since: {format: int64, minimum: 0.0, type: integer}
                      step:
                        enum: [Fencing, Demoting, Promoting, Removing]
                        type: string
                      to: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                    required: [id, kind, since, step]
                    type: object
                  version: {format: int64, minimum: 0.0, type: integer}
                  volumes:
                    items:
                      properties:
                        generation: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        ordinal: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                      required: [generation, ordinal]
                      type: object
                    maxItems: 65536
                    type: array
                  watermark: {maxLength: 1572864, type: string}
                required: [acknowledge, epoch, k, version]
                type: object
              instances:
                items:
                  properties:
                    agentVersion: {maxLength: 1572864, type: string}
                    archives:
                      properties:
                        bytes: {format: int64, minimum: 0.0, type: integer}
                        count: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                        newest:
                          items:
                            properties:
                              at: {format: date-time, maxLength: 1572864, type: string}
                              bytes: {format: int64, minimum: 0.0, type: integer}
                              gtids: {maxLength: 1572864, type: string}
                              name: {maxLength: 1572864, type: string}
                              reason: {maxLength: 1572864, type: string}
                            required: [bytes, gtids, name, reason]
                            type: object
                          maxItems: 65536
                          type: array
                          x-kubernetes-list-map-keys: [name]
                          x-kubernetes-list-type: map
                      required: [bytes, count]
                      type: object
                    errantGtids: {maxLength: 1572864, type: string}
                    lastRepairId: {format: int64, type: integer}
                    message: {maxLength: 1572864, type: string}
                    mysqlVersion: {maxLength: 1572864, type: string}
                    name: {maxLength: 1572864, type: string}
                    role:
                      enum: [Primary, Replica]
                      type: string
                    situation: {maxLength: 1572864, type: string}
                    volume: {maxLength: 1572864, type: string}
                  required: [name, situation]
                  type: object
                maxItems: 65536
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              lastFailover:
                properties:
                  at: {format: date-time, maxLength: 1572864, type: string}
                  from: {maxLength: 1572864, type: string}
                  reason: {maxLength: 1572864, type: string}
                  to: {maxLength: 1572864, type: string}
                  writeGapMilliseconds: {format: int64, minimum: 0.0, type: integer}
                required: [at, from, reason, to]
                type: object
              lastSwitchover:
                properties:
                  at: {format: date-time, maxLength: 1572864, type: string}
                  from: {maxLength: 1572864, type: string}
                  reason: {maxLength: 1572864, type: string}
                  to: {maxLength: 1572864, type: string}
                  writeGapMilliseconds: {format: int64, minimum: 0.0, type: integer}
                required: [at, from, reason, to]
                type: object
              maintenance:
                properties:
                  id: {maxLength: 1572864, type: string}
                  pending:
                    items:
                      enum: [Upgrade, Restart, VolumeReplacement]
                      type: string
                    maxItems: 65536
                    type: array
                  startsAt: {format: date-time, maxLength: 1572864, type: string}
                required: [id, pending]
                type: object
              observedGeneration: {format: int64, type: integer}
              oldPasswordValidUntil: {format: date-time, maxLength: 1572864, type: string}
              onDeletion: {maxLength: 1572864, type: string}
              primary: {maxLength: 1572864, type: string}
              provenEqualAt: {format: date-time, maxLength: 1572864, type: string}
              readyInstances: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
              replicas: {format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
              restore:
                properties:
                  failures: {format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                  percent: {format: int64, maximum: 255.0, minimum: 0.0, type: integer}
                  phase:
                    default: Pending
                    enum: [Pending, Running, Failed, Initializing, Succeeded]
                    type: string
                  predecessor: {maxLength: 1572864, type: string}
                  result:
                    properties:
                      backup: {maxLength: 1572864, type: string}
                      gtids: {maxLength: 1572864, type: string}
                      recoveredUntil: {format: date-time, maxLength: 1572864, type: string}
                      replayedTransactions: {format: int64, minimum: 0.0, type: integer}
                      seconds: {format: int64, minimum: 0.0, type: integer}
                      volumeUid: {maxLength: 1572864, type: string}
                      warnings:
                        items: {maxLength: 1572864, type: string}
                        maxItems: 65536
                        type: array
                    required: [backup, gtids, replayedTransactions, seconds, volumeUid]
                    type: object
                  retryAt: {format: date-time, maxLength: 1572864, type: string}
                  specHash: {maxLength: 1572864, type: string}
                  stage: {maxLength: 1572864, type: string}
                  targetHash: {maxLength: 1572864, type: string}
                type: object
              retainedVolumes:
                items:
                  properties:
                    deleteAfter: {format: date-time, maxLength: 1572864, type: string}
                    name: {maxLength: 1572864, type: string}
                    reason: {maxLength: 1572864, type: string}
                    since: {format: date-time, maxLength: 1572864, type: string}
                  required: [name, reason]
                  type: object
                maxItems: 65536
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              selector: {maxLength: 1572864, type: string}
              situation: {maxLength: 1572864, type: string}
              source:
                properties:
                  lagSeconds: {format: int64, minimum: 0.0, type: integer}
                  phase:
                    enum: [Seeding, Waiting, Connecting, Following, Unreachable, Stopped, Diverged, CatchingUp, CaughtUp, Promoting, Promoted,
                      DemotionPending, Demoting, Demoted]
                    type: string
                required: [phase]
                type: object
              unreproducibleStatements:
                items:
                  properties:
                    cause:
                      properties:
                        atSeconds: {format: int64, minimum: 0.0, type: integer}
                        gtid: {maxLength: 1572864, type: string}
                      required: [atSeconds, gtid]
                      type: object
                    object: {maxLength: 1572864, type: string}
                  required: [cause, object]
                  type: object
                maxItems: 65536
                type: array
              warnings:
                items:
                  properties:
                    instances:
                      items: {maxLength: 1572864, type: string}
                      maxItems: 65536
                      type: array
                    message: {maxLength: 1572864, type: string}
                    reason: {maxLength: 1572864, type: string}
                  required: [message, reason]
                  type: object
                maxItems: 65536
                type: array
              why: {maxLength: 1572864, type: string}
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - {rule: 'size(self.metadata.name) <= 40 && self.metadata.name.matches(r''^[a-z]([a-z0-9-]*[a-z0-9])?$'')'}
        - {rule: '!has(oldSelf.status) || !has(oldSelf.status.ha) || !has(oldSelf.status.ha.primary) || (has(self.spec.storage.replaceVolumes)
            && self.spec.storage.replaceVolumes) || has(self.spec.storage.storageClassName) == has(oldSelf.spec.storage.storageClassName) && (!has(self.spec.storage.storageClassName)
            || self.spec.storage.storageClassName == oldSelf.spec.storage.storageClassName)'}
        - {rule: '!has(self.spec.adopt) || !has(oldSelf.status) || !has(oldSelf.status.ha) || oldSelf.status.ha.version == 0 || (has(oldSelf.spec.adopt)
            && self.spec.adopt.clusterUid == oldSelf.spec.adopt.clusterUid)'}
        - {rule: '!has(self.spec.restore) || (has(oldSelf.spec.restore) && (self.spec.restore == oldSelf.spec.restore || !has(oldSelf.status)
            || !has(oldSelf.status.restore) || (has(oldSelf.status.restore.targetHash) && !(oldSelf.status.restore.phase in [''Initializing'',
            ''Succeeded'']))))'}
        - {rule: has(self.spec.restore) || !has(oldSelf.spec.restore) || (has(oldSelf.status) && has(oldSelf.status.restore) && oldSelf.status.restore.phase
            == 'Succeeded')}
        - {rule: '!has(self.spec.source) || has(oldSelf.spec.source) || has(self.spec.source.demote) || (has(oldSelf.status) && has(oldSelf.status.ha)
            && has(oldSelf.status.ha.standby) && oldSelf.status.ha.standby) || (has(oldSelf.status) && has(oldSelf.status.situation) && oldSelf.status.situation
            == ''Bootstrapping'' && !(has(oldSelf.status.ha) && has(oldSelf.status.ha.primary)) && !has(oldSelf.status.restore) && !has(oldSelf.spec.restore)
            && !has(oldSelf.spec.adopt))'}
        - {rule: 'has(self.spec.source) || !has(oldSelf.spec.source) || (has(oldSelf.status) && has(oldSelf.status.source) && oldSelf.status.source.phase
            in [''Promoted'', ''DemotionPending''] && !(has(oldSelf.status) && has(oldSelf.status.ha) && has(oldSelf.status.ha.standby) && oldSelf.status.ha.standby))
            || (has(oldSelf.status) && has(oldSelf.status.situation) && oldSelf.status.situation == ''Bootstrapping'' && !(has(oldSelf.status.ha)
            && has(oldSelf.status.ha.primary)) && !has(oldSelf.status.restore) && !has(oldSelf.spec.restore) && !has(oldSelf.spec.adopt))'}
    served: true
    storage: true
    subresources:
      scale: {labelSelectorPath: .status.selector, specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
      status: {}
