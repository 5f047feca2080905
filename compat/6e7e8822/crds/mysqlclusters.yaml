spec:
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .status.backupState, name: Backup, type: string}
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              backup:
                properties:
                  archiveEvery:
                    maxLength: 32
                    x-kubernetes-validations:
                    - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\\
                        d+([hms]|[mnu\xB5]s))*)$') && [(double('0' + self.find('[0-9.]+y').replace('y', '')) * 365.0 + double('0'\
                        \ + self.find('[0-9.]+w').replace('w', '')) * 7.0 + double('0' + self.find('[0-9.]+d').replace('d',\
                        \ '')) * 1.0) * 86400.0 + double(duration('0s' + self.find('([0-9.]+[hmsnu\xB5]+)*$')).getSeconds())].all(s,\
                        \ s >= 1.0 && s < 301.0)"}
                  archiverResources:
                    properties:
                      limits:
                        x-kubernetes-validations:
                        - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                            || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                            == 0))'}
                        - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                      requests:
                        x-kubernetes-validations:
                        - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                            || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                            == 0))'}
                        - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                  keepFor:
                    maxLength: 32
                    x-kubernetes-validations:
                    - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\\
                        d+([hms]|[mnu\xB5]s))*)$') && self.matches('[1-9]')"}
                  resources:
                    properties:
                      limits:
                        x-kubernetes-validations:
                        - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                            || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                            == 0))'}
                        - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                      requests:
                        x-kubernetes-validations:
                        - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                            || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                            == 0))'}
                        - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                  restorePredecessor: {type: boolean}
                  schedule:
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'')
                        || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                    - {rule: '!self.matches(r''(?i)^\s*@every'')'}
                    - {rule: '!self.matches(''(?i)TZ='')'}
                    - {rule: '!self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                  scratch:
                    properties:
                      size:
                        x-kubernetes-validations:
                        - {rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0}
                  verifyEvery:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: "string(self) == '0' || self == string(self) && self != '' && self.matches(r'^(0|(\\d*\\.?\\\
                        d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\d+([hms]|[mnu\xB5]s))*)$')"}
                required: [store]
              maintenanceWindow:
                properties:
                  duration:
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\\
                        d+([hms]|[mnu\xB5]s))*)$') && self.matches('[1-9]')"}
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
              podTemplate:
                properties:
                  initContainers:
                    items:
                      properties:
                        resources:
                          properties:
                            limits:
                              additionalProperties: {maxLength: 32}
                              x-kubernetes-validations:
                              - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                              - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                                  || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                                  == 0))'}
                              - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                            requests:
                              additionalProperties: {maxLength: 32}
                              x-kubernetes-validations:
                              - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                              - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                                  || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                                  == 0))'}
                              - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                      required: [name]
                  sidecars:
                    items:
                      properties:
                        resources:
                          properties:
                            limits:
                              additionalProperties: {maxLength: 32}
                              x-kubernetes-validations:
                              - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                              - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                                  || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                                  == 0))'}
                              - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                            requests:
                              additionalProperties: {maxLength: 32}
                              x-kubernetes-validations:
                              - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                              - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                                  || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                                  == 0))'}
                              - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                      required: [name]
                  volumes:
                    items:
                      properties:
                        emptyDir:
                          properties:
                            sizeLimit:
                              maxLength: 32
                              x-kubernetes-validations:
                              - {rule: isQuantity(string(self)) && (quantity(string(self)).compareTo(quantity('1Mi')) >= 0
                                  || quantity(string(self)).compareTo(quantity('0')) == 0)}
                        ephemeral:
                          properties:
                            volumeClaimTemplate:
                              properties:
                                spec:
                                  properties:
                                    resources:
                                      properties:
                                        requests:
                                          additionalProperties: {maxLength: 32}
                                          x-kubernetes-validations:
                                          - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                                          - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage''])
                                              || !isQuantity(string(self[name])) || (quantity(string(self[name])).compareTo(quantity(''1Mi''))
                                              >= 0 || quantity(string(self[name])).compareTo(quantity(''0'')) == 0))'}
                                          - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                              required: [spec]
                      required: [name]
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
                        x-kubernetes-validations:
                        - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                        - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                            || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                            == 0))'}
                        - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                      requests:
                        additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                        maxProperties: 16
                        type: object
                        x-kubernetes-validations:
                        - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                        - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                            || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                            == 0))'}
                        - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                    type: object
                    x-kubernetes-validations:
                    - {rule: '!has(self.requests) || !has(self.limits) || self.requests.all(name, !(name in self.limits) ||
                        !isQuantity(string(self.requests[name])) || !isQuantity(string(self.limits[name])) || quantity(string(self.requests[name])).compareTo(quantity(string(self.limits[name])))
                        <= 0)'}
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
                    - {rule: self.type == 'LoadBalancer' || !(has(self.loadBalancerSourceRanges) && size(self.loadBalancerSourceRanges)
                        > 0 || has(self.loadBalancerClass))}
                    - {rule: self.type != 'ClusterIP' || !(has(self.externalTrafficPolicy) || has(self.nodePort))}
                type: object
              rebuild:
                properties:
                  keepArchiveFor:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: "string(self) == '0' || self == string(self) && self != '' && self.matches(r'^(0|(\\d*\\.?\\\
                        d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\d+([hms]|[mnu\xB5]s))*)$')"}
                  keepOldVolumeFor:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: "string(self) == '0' || self == string(self) && self != '' && self.matches(r'^(0|(\\d*\\.?\\\
                        d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\d+([hms]|[mnu\xB5]s))*)$')"}
              resources:
                properties:
                  limits:
                    x-kubernetes-validations:
                    - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                        || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                        == 0))'}
                    - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
                  requests:
                    x-kubernetes-validations:
                    - {rule: 'self.all(name, !(name in [''memory'', ''ephemeral-storage'', ''storage'']) || !isQuantity(string(self[name]))
                        || (quantity(string(self[name])).compareTo(quantity(''1Mi'')) >= 0 || quantity(string(self[name])).compareTo(quantity(''0''))
                        == 0))'}
                    - {rule: '!(''cpu'' in self) || !isQuantity(string(self[''cpu''])) || quantity(string(self[''cpu''])).isLessThan(quantity(''1000''))'}
              restore:
                properties:
                  cluster:
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[a-z0-9-]+(/[a-z0-9-]+(/[0-9A-Za-z-]+)?)?$'')'}
                  time:
                    maxLength: 64
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^\s*[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt]| +)([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?([^0-9:.]|$)'')
                        && !format.date().validate(self.find(''[0-9-]{10}'')).hasValue()'}
                    - {rule: '!self.matches(r''^\s*[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt]| +)([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?([^0-9:.]|$)'')
                        || self.matches(r''^\s*[0-9]{4}-[0-9]{2}-[0-9]{2}([Tt]| +)([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?
                        *([Zz]|[Uu][Tt][Cc]|[Gg][Mm][Tt]|[+-](([01]?[0-9]|2[0-3])(:[0-5][0-9])?|([01][0-9]|2[0-3])[0-5][0-9])(
                        [A-Z]{3,5})?)\s*$'')'}
                required: [cluster, store]
              source:
                properties:
                  copyConnections:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 16}
                  maxMiBPerSecond:
                    format: int32
                    maximum: 2147483647.0
                    minimum: -2147483648.0
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1}
                  tls:
                    enum: [VerifyCA]
                required: [host, secretName]
              storage:
                properties:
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
                  size:
                    x-kubernetes-validations:
                    - {rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0}
                x-kubernetes-validations:
                - {rule: '!has(self.autoExpand) || !isQuantity(string(self.size)) || (isQuantity(string(self.autoExpand.maxSize))
                    && quantity(string(self.autoExpand.maxSize)).compareTo(quantity(string(self.size))) >= 0)'}
                required: [size]
            required: [image, storage]
          status:
            properties:
              backup:
                properties:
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
              backupState: {maxLength: 1572864, type: string}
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
              restore:
                properties:
                  predecessor: {maxLength: 1572864, type: string}
                  specHash: {maxLength: 1572864, type: string}
        required: [spec]
