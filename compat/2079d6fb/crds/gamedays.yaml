spec:
  group: mysql.katazuke.dev
  names:
    kind: GameDay
    plural: gamedays
    shortNames: [mygd]
    singular: gameday
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.run.cluster, name: Cluster, type: string}
    - {jsonPath: .status.nextRun, name: Next, type: string}
    - {jsonPath: .status.lastRun.verdict, name: Last, type: string}
    - {jsonPath: .status.why, name: Why, priority: 1, type: string}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              historyLimit:
                default: {others: 20, passed: 10}
                properties:
                  others: {default: 20, format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                  passed: {default: 10, format: int32, maximum: 2147483647.0, minimum: -2147483648.0, type: integer}
                type: object
                x-kubernetes-validations:
                - {rule: self.passed >= 1 && self.passed <= 100 && self.others >= 1 && self.others <= 100}
              run:
                properties:
                  abortAfterWritesUnavailableFor:
                    default: 5m
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'') && self.matches(''[1-9]'')'}
                  approval:
                    default: Automatic
                    enum: [Automatic, Manual]
                    type: string
                  cluster: {maxLength: 40, type: string}
                  drills:
                    items:
                      properties:
                        at:
                          enum: [BeforeWrite, AfterWrite]
                          type: string
                        fillPercent:
                          format: int32
                          maximum: 2147483647.0
                          minimum: -2147483648.0
                          type: integer
                          x-kubernetes-validations:
                          - {rule: self >= 1 && self <= 100}
                        hypothesis:
                          default: {}
                          properties:
                            primary:
                              enum: [Changes, Stays, Either]
                              type: string
                            recoveredWithin:
                              maxLength: 32
                              type: string
                              x-kubernetes-validations:
                              - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')
                                  && self.matches(''[1-9]'')'}
                            writesUnavailableAtMost:
                              maxLength: 32
                              type: string
                              x-kubernetes-validations:
                              - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')
                                  && self.matches(''[1-9]'')'}
                          type: object
                        lasts:
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                          - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')
                              && [(double(''0'' + self.find(''[0-9.]+y'').replace(''y'', '''')) * 365.0 + double(''0'' + self.find(''[0-9.]+w'').replace(''w'',
                              '''')) * 7.0 + double(''0'' + self.find(''[0-9.]+d'').replace(''d'', '''')) * 1.0) * 86400.0 + double(duration(''0s''
                              + self.find(''([0-9.]+[hmsnuµ]+)*$'')).getSeconds())].all(s, s >= 1.0 && s < 1801.0)'}
                        name:
                          maxLength: 40
                          type: string
                          x-kubernetes-validations:
                          - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'')'}
                        order:
                          enum: [ReplicasFirst, PrimaryFirst, AllAtOnce]
                          type: string
                        scenario:
                          enum: [RestartEveryServer, DeletePod, EvictPod, KillMysqld, StopMysqld, FreezeMysqld, SlowMysqld, FillVolume, SilenceAgent,
                            CutReplication, ChangeSettings, FailApi, SlowApi, ConflictApi, CrashOperator, LoseLease]
                          type: string
                        target:
                          enum: [Primary, Replica]
                          type: string
                      required: [name, scenario]
                      type: object
                      x-kubernetes-validations:
                      - {rule: self.scenario != 'RestartEveryServer' || !has(self.target)}
                      - {rule: self.scenario == 'RestartEveryServer' || !has(self.order)}
                      - {rule: self.scenario != 'CutReplication' || !has(self.target) || self.target == 'Primary'}
                      - {rule: '!(self.scenario in [''FailApi'', ''SlowApi'', ''ConflictApi'', ''CrashOperator'', ''LoseLease'']) || !has(self.target)'}
                      - {rule: self.scenario == 'CrashOperator' || !has(self.at)}
                      - {rule: '!(self.scenario in [''FreezeMysqld'', ''SlowMysqld'', ''FillVolume'', ''SilenceAgent'', ''CutReplication'', ''ChangeSettings'',
                          ''FailApi'', ''SlowApi'', ''ConflictApi'']) || has(self.lasts)'}
                      - {rule: 'self.scenario in [''FreezeMysqld'', ''SlowMysqld'', ''FillVolume'', ''SilenceAgent'', ''CutReplication'', ''ChangeSettings'',
                          ''FailApi'', ''SlowApi'', ''ConflictApi''] || !has(self.lasts)'}
                      - {rule: '!(self.scenario in [''FailApi'', ''SlowApi'', ''ConflictApi'', ''CrashOperator'', ''LoseLease'']) || !has(self.lasts)
                          || !(self.lasts != '''' && self.lasts.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$''))
                          || [(double(''0'' + self.lasts.find(''[0-9.]+y'').replace(''y'', '''')) * 365.0 + double(''0'' + self.lasts.find(''[0-9.]+w'').replace(''w'',
                          '''')) * 7.0 + double(''0'' + self.lasts.find(''[0-9.]+d'').replace(''d'', '''')) * 1.0) * 86400.0 + double(duration(''0s''
                          + self.lasts.find(''([0-9.]+[hmsnuµ]+)*$'')).getSeconds())].all(s, s >= 0.0 && s < 121.0)'}
                      - {rule: self.scenario == 'FillVolume' || !has(self.fillPercent)}
                    maxItems: 20
                    type: array
                    x-kubernetes-list-map-keys: [name]
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - {rule: size(self) > 0}
                  steadyFor:
                    default: 1m
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'') && self.matches(''[1-9]'')'}
                required: [cluster, drills]
                type: object
              schedule:
                maxLength: 128
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'')
                    || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                - {rule: '!self.matches(r''(?i)^\s*@every'')'}
                - {rule: '!self.matches(''(?i)TZ='')'}
                - {rule: '!self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
              seed: {format: int64, type: integer}
              suspend: {default: false, type: boolean}
              timeZone:
                default: UTC
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''^[A-Za-z][A-Za-z0-9_+/-]*$'')'}
              window:
                default: 1h
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
            required: [run]
            type: object
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', reason: Unseen, status: Unknown, type: Ready}
              observedGeneration: 0
              why: 'The game day controller has not reconciled this resource yet. If this persists, check that it is running: kubectl get deployments,pods
                --all-namespaces -l app.kubernetes.io/component=gameday'
            properties:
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
              lastMissed: {format: date-time, maxLength: 1572864, type: string}
              lastRun:
                properties:
                  name: {maxLength: 1572864, type: string}
                  verdict:
                    enum: [Pass, Fail, Aborted, Invalid, Refused]
                    type: string
                required: [name]
                type: object
              nextRun: {format: date-time, maxLength: 1572864, type: string}
              observedGeneration: {format: int64, type: integer}
              why: {maxLength: 1572864, type: string}
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - {rule: size(self.metadata.name) <= 50}
    served: true
    storage: true
    subresources:
      status: {}
