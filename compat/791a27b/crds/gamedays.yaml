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
                  others: {default: 20, format: int32, type: integer}
                  passed: {default: 10, format: int32, type: integer}
                type: object
                x-kubernetes-validations:
                - {rule: self.passed >= 1 && self.passed <= 100 && self.others >= 1 && self.others <= 100}
              run:
                properties:
                  abortAfterWritesUnavailableFor:
                    default: 5m
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9]{1,5}[smh]$'') && duration(self) > duration(''0s'')'}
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
                              maxLength: 8
                              type: string
                              x-kubernetes-validations:
                              - {rule: 'self.matches(r''^[0-9]{1,5}[smh]$'') && duration(self) > duration(''0s'')'}
                            writesUnavailableAtMost:
                              maxLength: 8
                              type: string
                              x-kubernetes-validations:
                              - {rule: 'self.matches(r''^[0-9]{1,5}[smh]$'') && duration(self) > duration(''0s'')'}
                          type: object
                        lasts:
                          maxLength: 8
                          type: string
                          x-kubernetes-validations:
                          - {rule: 'self.matches(r''^[0-9]{1,4}[sm]$'') && duration(self) > duration(''0s'') && duration(self)
                              <= duration(''30m'')'}
                        name:
                          maxLength: 40
                          type: string
                          x-kubernetes-validations:
                          - {rule: 'self.matches(r''^[a-z0-9]([a-z0-9-]*[a-z0-9])?$'')'}
                        order:
                          enum: [ReplicasFirst, PrimaryFirst, AllAtOnce]
                          type: string
                        scenario:
                          enum: [RestartEveryServer, DeletePod, EvictPod, KillMysqld, StopMysqld, FreezeMysqld, SlowMysqld,
                            FillVolume, SilenceAgent, CutReplication, ChangeSettings, FailApi, SlowApi, ConflictApi, CrashOperator,
                            LoseLease]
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
                      - {rule: '!(self.scenario in [''FailApi'', ''SlowApi'', ''ConflictApi'', ''CrashOperator'', ''LoseLease''])
                          || !has(self.target)'}
                      - {rule: self.scenario == 'CrashOperator' || !has(self.at)}
                      - {rule: '!(self.scenario in [''FreezeMysqld'', ''SlowMysqld'', ''FillVolume'', ''SilenceAgent'', ''CutReplication'',
                          ''ChangeSettings'', ''FailApi'', ''SlowApi'', ''ConflictApi'']) || has(self.lasts)'}
                      - {rule: 'self.scenario in [''FreezeMysqld'', ''SlowMysqld'', ''FillVolume'', ''SilenceAgent'', ''CutReplication'',
                          ''ChangeSettings'', ''FailApi'', ''SlowApi'', ''ConflictApi''] || !has(self.lasts)'}
                      - {rule: '!(self.scenario in [''FailApi'', ''SlowApi'', ''ConflictApi'', ''CrashOperator'', ''LoseLease''])
                          || !has(self.lasts) || !self.lasts.matches(r''^[0-9]{1,4}[sm]$'') || duration(self.lasts) <= duration(''2m'')'}
                      - {rule: self.scenario == 'FillVolume' || !has(self.fillPercent)}
                    maxItems: 20
                    type: array
                    x-kubernetes-list-map-keys: [name]
                    x-kubernetes-list-type: map
                    x-kubernetes-validations:
                    - {rule: size(self) > 0}
                  steadyFor:
                    default: 1m
                    maxLength: 8
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9]{1,5}[smh]$'') && duration(self) > duration(''0s'')'}
                required: [cluster, drills]
                type: object
              schedule:
                maxLength: 128
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''^\S+( +\S+){4}$'')'}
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
                maxLength: 8
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''^[0-9]{1,5}[smhd]$'')'}
            required: [run]
            type: object
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', reason: Unseen, status: Unknown, type: Ready}
              observedGeneration: 0
            properties:
              conditions:
                items:
                  properties:
                    lastTransitionTime: {format: date-time, type: string}
                    message: {type: string}
                    observedGeneration: {format: int64, type: integer}
                    reason: {type: string}
                    status: {type: string}
                    type: {type: string}
                  required: [lastTransitionTime, message, reason, status, type]
                  type: object
                type: array
                x-kubernetes-list-map-keys: [type]
                x-kubernetes-list-type: map
              lastMissed: {format: date-time, type: string}
              lastRun:
                properties:
                  name: {type: string}
                  verdict:
                    enum: [Pass, Fail, Aborted, Invalid, Refused]
                    type: string
                required: [name]
                type: object
              nextRun: {format: date-time, type: string}
              observedGeneration: {format: int64, type: integer}
              why: {type: string}
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - {rule: size(self.metadata.name) <= 50}
    served: true
    storage: true
    subresources:
      status: {}
