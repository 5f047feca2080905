spec:
  versions:
  - schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              backup:
                properties:
                  afterLogSize:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0}
                  requirePredecessor: {type: boolean}
                  schedule:
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'') || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || !self.matches(r''(?i)^\s*@every'')'}
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || !self.matches(''(?i)TZ='')'}
                    - {rule: 'self.matches(r''^\S+( +\S+){4}$'') || !self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                    - {rule: 'self == oldSelf || !self.matches(r''^\S+( +\S+){4}$'') || self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'') || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                  scratch:
                    properties:
                      size:
                        x-kubernetes-validations:
                        - {rule: isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))}
                  store:
                    properties:
                      encryptionSecretName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                    required: [url]
                required: [store]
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
              maxDrainWait:
                default: 10m
                maxLength: 32
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
              podTemplate:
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
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                    matchFields:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                              required: [preference, weight]
                            maxItems: 65536
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                    matchFields:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                maxItems: 65536
                            required: [nodeSelectorTerms]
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
                                              values: {maxItems: 65536}
                                            required: [key, operator]
                                          maxItems: 65536
                                        matchLabels: {maxProperties: 65536}
                                    matchLabelKeys: {maxItems: 65536}
                                    mismatchLabelKeys: {maxItems: 65536}
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              values: {maxItems: 65536}
                                            required: [key, operator]
                                          maxItems: 65536
                                        matchLabels: {maxProperties: 65536}
                                    namespaces: {maxItems: 65536}
                                  required: [topologyKey]
                              required: [podAffinityTerm, weight]
                            maxItems: 65536
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                    matchLabels: {maxProperties: 65536}
                                matchLabelKeys: {maxItems: 65536}
                                mismatchLabelKeys: {maxItems: 65536}
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                    matchLabels: {maxProperties: 65536}
                                namespaces: {maxItems: 65536}
                              required: [topologyKey]
                            maxItems: 65536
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
                                              values: {maxItems: 65536}
                                            required: [key, operator]
                                          maxItems: 65536
                                        matchLabels: {maxProperties: 65536}
                                    matchLabelKeys: {maxItems: 65536}
                                    mismatchLabelKeys: {maxItems: 65536}
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              values: {maxItems: 65536}
                                            required: [key, operator]
                                          maxItems: 65536
                                        matchLabels: {maxProperties: 65536}
                                    namespaces: {maxItems: 65536}
                                  required: [topologyKey]
                              required: [podAffinityTerm, weight]
                            maxItems: 65536
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                    matchLabels: {maxProperties: 65536}
                                matchLabelKeys: {maxItems: 65536}
                                mismatchLabelKeys: {maxItems: 65536}
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          values: {maxItems: 65536}
                                        required: [key, operator]
                                      maxItems: 65536
                                    matchLabels: {maxProperties: 65536}
                                namespaces: {maxItems: 65536}
                              required: [topologyKey]
                            maxItems: 65536
                  imagePullSecrets: {maxItems: 65536}
                  initContainers:
                    items:
                      properties:
                        resources:
                          properties:
                            limits:
                              additionalProperties: {maxLength: 65536}
                            requests:
                              additionalProperties: {maxLength: 65536}
                      required: [name]
                  sidecars:
                    items:
                      properties:
                        resources:
                          properties:
                            limits:
                              additionalProperties: {maxLength: 65536}
                            requests:
                              additionalProperties: {maxLength: 65536}
                      required: [name]
                  tolerations: {maxItems: 65536}
                  topologySpreadConstraints:
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  values: {maxItems: 65536}
                                required: [key, operator]
                              maxItems: 65536
                            matchLabels: {maxProperties: 65536}
                        matchLabelKeys: {maxItems: 65536}
                      required: [maxSkew, topologyKey, whenUnsatisfiable]
                    maxItems: 65536
                  volumes:
                    items:
                      properties:
                        emptyDir:
                          properties:
                            sizeLimit: {maxLength: 65536}
                        ephemeral:
                          properties:
                            volumeClaimTemplate:
                              properties:
                                spec:
                                  properties:
                                    resources:
                                      properties:
                                        requests:
                                          additionalProperties: {maxLength: 65536}
                              required: [spec]
                      required: [name]
              primaryService:
                properties:
                  ipFamilyPolicy:
                    enum: [SingleStack, PreferDualStack, RequireDualStack]
                    type: string
              proxy:
                properties:
                  harmlessObjects:
                    items:
                      maxLength: 140
                      type: string
                      x-kubernetes-validations:
                      - {rule: 'self.matches(''^ *[^.,% ]+[.][^.,% ]+ *$'')'}
                    maxItems: 256
                    type: array
                  service:
                    properties:
                      ipFamilyPolicy:
                        enum: [SingleStack, PreferDualStack, RequireDualStack]
                        type: string
              replicaService:
                properties:
                  ipFamilyPolicy:
                    enum: [SingleStack, PreferDualStack, RequireDualStack]
                    type: string
              restore:
                properties:
                  store:
                    properties:
                      encryptionSecretName:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$'')'}
                    required: [url]
                required: [cluster, store]
              source:
                properties:
                  accept:
                    items:
                      enum: [IncompleteComparison, PossibleWrites]
                      type: string
                    maxItems: 8
                    type: array
                required: [host, secretName]
              storage:
                properties:
                  size:
                    x-kubernetes-validations:
                    - {rule: isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))}
                required: [size]
                x-kubernetes-validations:
                - {rule: '!has(self.autoExpand) || !isQuantity(string(self.size)) || (isQuantity(string(self.autoExpand.maxSize)) && quantity(string(self.autoExpand.maxSize)).compareTo(quantity(string(self.size))) >= 0)'}
            required: [image, storage]
            x-kubernetes-validations:
            - {rule: self.replicas > 1 || oldSelf.replicas == 1 || self.durability.acknowledge != 'Fsynced'}
            - {rule: '!has(self.restore) || !has(self.adopt)'}
            - {rule: '!has(self.source) || !has(self.restore) || !has(self.restore.databases)'}
          status:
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
                        inexact: {maxLength: 1572864, type: string}
                      required: [id, name, sizeBytes, takenAt, verification]
                  restoreEstimate: {maxLength: 1572864, type: string}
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
                        object: {maxLength: 1572864, type: string}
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
                required: [acknowledge, epoch, k, version]
              provenEqualAt: {format: date-time, maxLength: 1572864, type: string}
              restore:
                properties:
                  targetHash: {maxLength: 1572864, type: string}
        required: [spec]
        x-kubernetes-validations:
        - {rule: 'size(self.metadata.name) <= 40 && self.metadata.name.matches(r''^[a-z]([a-z0-9-]*[a-z0-9])?$'')'}
        - {rule: '!has(oldSelf.status) || !has(oldSelf.status.ha) || !has(oldSelf.status.ha.primary) || (has(self.spec.storage.replaceVolumes) && self.spec.storage.replaceVolumes) || has(self.spec.storage.storageClassName) == has(oldSelf.spec.storage.storageClassName) && (!has(self.spec.storage.storageClassName) || self.spec.storage.storageClassName == oldSelf.spec.storage.storageClassName)'}
        - {rule: '!has(self.spec.adopt) || !has(oldSelf.status) || !has(oldSelf.status.ha) || oldSelf.status.ha.version == 0 || (has(oldSelf.spec.adopt) && self.spec.adopt.clusterUid == oldSelf.spec.adopt.clusterUid)'}
        - {rule: '!has(self.spec.restore) || (has(oldSelf.spec.restore) && (self.spec.restore == oldSelf.spec.restore || !has(oldSelf.status) || !has(oldSelf.status.restore) || (has(oldSelf.status.restore.targetHash) && !(oldSelf.status.restore.phase in [''Initializing'', ''Succeeded'']))))'}
        - {rule: has(self.spec.restore) || !has(oldSelf.spec.restore) || (has(oldSelf.status) && has(oldSelf.status.restore) && oldSelf.status.restore.phase == 'Succeeded')}
        - {rule: '!has(self.spec.source) || has(oldSelf.spec.source) || (has(oldSelf.status) && has(oldSelf.status.ha) && has(oldSelf.status.ha.standby) && oldSelf.status.ha.standby) || (has(oldSelf.status) && has(oldSelf.status.situation) && oldSelf.status.situation == ''Bootstrapping'' && !(has(oldSelf.status.ha) && has(oldSelf.status.ha.primary)) && !has(oldSelf.status.restore) && !has(oldSelf.spec.restore) && !has(oldSelf.spec.adopt))'}
        - {rule: has(self.spec.source) || !has(oldSelf.spec.source) || (has(oldSelf.status) && has(oldSelf.status.source) && oldSelf.status.source.phase == 'Promoted') || (has(oldSelf.status) && has(oldSelf.status.situation) && oldSelf.status.situation == 'Bootstrapping' && !(has(oldSelf.status.ha) && has(oldSelf.status.ha.primary)) && !has(oldSelf.status.restore) && !has(oldSelf.spec.restore) && !has(oldSelf.spec.adopt))}
