spec:
  group: mysql.katazuke.dev
  names:
    kind: GameDayRun
    plural: gamedayruns
    shortNames: [mygdr]
    singular: gamedayrun
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.run.cluster, name: Cluster, type: string}
    - {jsonPath: .status.phase, name: Phase, type: string}
    - {jsonPath: .status.verdict, name: Verdict, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: .status.why, name: Why, priority: 1, type: string}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              approved: {default: false, type: boolean}
              endBy: {format: date-time, type: string}
              gameDay: {type: string}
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
              seed: {default: 0, format: int64, type: integer}
              stop:
                default: false
                type: boolean
                x-kubernetes-validations:
                - {rule: self || !oldSelf}
            required: [run]
            type: object
            x-kubernetes-validations:
            - {rule: self.run == oldSelf.run && self.seed == oldSelf.seed}
          status:
            default: {phase: Unseen}
            properties:
              drills:
                items:
                  properties:
                    decidedAt: {format: date-time, type: string}
                    detectedAt: {format: date-time, type: string}
                    epochBefore: {format: int64, minimum: 0.0, type: integer}
                    faults:
                      items:
                        properties:
                          hits: {type: string}
                          injectedAt: {format: date-time, type: string}
                          instance: {type: string}
                          plannedAt: {format: date-time, type: string}
                          undoneAt: {format: date-time, type: string}
                        required: [hits, instance, plannedAt]
                        type: object
                      type: array
                    firstWriteAt: {format: date-time, type: string}
                    generationBefore: {format: int64, type: integer}
                    healthyAt: {format: date-time, type: string}
                    name: {type: string}
                    primaryAfter: {type: string}
                    primaryBefore: {type: string}
                    promotedAt: {format: date-time, type: string}
                    scenario:
                      enum: [RestartEveryServer, DeletePod, EvictPod, KillMysqld, StopMysqld, FreezeMysqld, SlowMysqld, FillVolume,
                        SilenceAgent, CutReplication, ChangeSettings, FailApi, SlowApi, ConflictApi, CrashOperator, LoseLease]
                      type: string
                    verdict:
                      enum: [Pass, Fail, Aborted, Invalid, Refused]
                      type: string
                    why: {type: string}
                    writes:
                      properties:
                        acknowledged: {format: int64, minimum: 0.0, type: integer}
                        attempted: {format: int64, minimum: 0.0, type: integer}
                        lost: {format: int64, minimum: 0.0, type: integer}
                        unavailableMilliseconds: {format: int64, minimum: 0.0, type: integer}
                        unknown: {format: int64, minimum: 0.0, type: integer}
                      required: [acknowledged, attempted, unavailableMilliseconds, unknown]
                      type: object
                  required: [epochBefore, faults, name, primaryBefore, scenario]
                  type: object
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              findings:
                items:
                  properties:
                    drill: {type: string}
                    repeat: {type: string}
                    text: {type: string}
                  required: [text]
                  type: object
                type: array
              finishedAt: {format: date-time, type: string}
              invariants:
                items:
                  properties:
                    holds: {type: boolean}
                    name: {type: string}
                    since: {format: date-time, type: string}
                    why: {type: string}
                  required: [name, why]
                  type: object
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              phase:
                default: Unseen
                enum: [Unseen, Waiting, Steadying, Injecting, Recovering, Undoing, Verifying, Finished]
                type: string
              startedAt: {format: date-time, type: string}
              steadySince: {format: date-time, type: string}
              unsteadySince: {format: date-time, type: string}
              verdict:
                enum: [Pass, Fail, Aborted, Invalid, Refused]
                type: string
              why: {type: string}
              writes:
                properties:
                  acknowledged: {format: int64, minimum: 0.0, type: integer}
                  attempted: {format: int64, minimum: 0.0, type: integer}
                  lost: {format: int64, minimum: 0.0, type: integer}
                  unavailableMilliseconds: {format: int64, minimum: 0.0, type: integer}
                  unknown: {format: int64, minimum: 0.0, type: integer}
                required: [acknowledged, attempted, unavailableMilliseconds, unknown]
                type: object
            type: object
        required: [spec]
        type: object
    served: true
    storage: true
    subresources:
      status: {}
