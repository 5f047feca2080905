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
              endBy: {format: date-time, maxLength: 65536, type: string}
              gameDay: {maxLength: 65536, type: string}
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
            default: {phase: Unseen, why: 'The game day controller has not reconciled this resource yet. If this persists, check that it is running:
                kubectl get deployments,pods --all-namespaces -l app.kubernetes.io/component=gameday'}
            properties:
              drills:
                items:
                  properties:
                    decidedAt: {format: date-time, maxLength: 1572864, type: string}
                    detectedAt: {format: date-time, maxLength: 1572864, type: string}
                    epochBefore: {format: int64, minimum: 0.0, type: integer}
                    faults:
                      items:
                        properties:
                          hits: {maxLength: 1572864, type: string}
                          injectedAt: {format: date-time, maxLength: 1572864, type: string}
                          instance: {maxLength: 1572864, type: string}
                          plannedAt: {format: date-time, maxLength: 1572864, type: string}
                          undoneAt: {format: date-time, maxLength: 1572864, type: string}
                        required: [hits, instance, plannedAt]
                        type: object
                      maxItems: 65536
                      type: array
                    firstWriteAt: {format: date-time, maxLength: 1572864, type: string}
                    generationBefore: {format: int64, type: integer}
                    healthyAt: {format: date-time, maxLength: 1572864, type: string}
                    name: {maxLength: 1572864, type: string}
                    primaryAfter: {maxLength: 1572864, type: string}
                    primaryBefore: {maxLength: 1572864, type: string}
                    promotedAt: {format: date-time, maxLength: 1572864, type: string}
                    scenario:
                      enum: [RestartEveryServer, DeletePod, EvictPod, KillMysqld, StopMysqld, FreezeMysqld, SlowMysqld, FillVolume, SilenceAgent,
                        CutReplication, ChangeSettings, FailApi, SlowApi, ConflictApi, CrashOperator, LoseLease]
                      type: string
                    verdict:
                      enum: [Pass, Fail, Aborted, Invalid, Refused]
                      type: string
                    why: {maxLength: 1572864, type: string}
                    writes:
                      properties:
                        acknowledged: {format: int64, minimum: 0.0, type: integer}
                        applicationDowntimeMilliseconds: {format: int64, minimum: 0.0, type: integer}
                        attempted: {format: int64, minimum: 0.0, type: integer}
                        lost: {format: int64, minimum: 0.0, type: integer}
                        unavailableMilliseconds: {format: int64, minimum: 0.0, type: integer}
                        unknown: {format: int64, minimum: 0.0, type: integer}
                      required: [acknowledged, attempted, unavailableMilliseconds, unknown]
                      type: object
                  required: [epochBefore, faults, name, primaryBefore, scenario]
                  type: object
                maxItems: 65536
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              findings:
                items:
                  properties:
                    drill: {maxLength: 1572864, type: string}
                    repeat: {maxLength: 1572864, type: string}
                    text: {maxLength: 1572864, type: string}
                  required: [text]
                  type: object
                maxItems: 65536
                type: array
              finishedAt: {format: date-time, maxLength: 1572864, type: string}
              invariants:
                items:
                  properties:
                    holds: {type: boolean}
                    name: {maxLength: 1572864, type: string}
                    since: {format: date-time, maxLength: 1572864, type: string}
                    why: {maxLength: 1572864, type: string}
                  required: [name, why]
                  type: object
                maxItems: 65536
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              phase:
                default: Unseen
                enum: [Unseen, Waiting, Steadying, Injecting, Recovering, Undoing, Verifying, Finished]
                type: string
              startedAt: {format: date-time, maxLength: 1572864, type: string}
              steadySince: {format: date-time, maxLength: 1572864, type: string}
              unsteadySince: {format: date-time, maxLength: 1572864, type: string}
              verdict:
                enum: [Pass, Fail, Aborted, Invalid, Refused]
                type: string
              why: {maxLength: 1572864, type: string}
              writeSeries:
                properties:
                  acknowledged:
                    items: {format: int64, minimum: 0.0, type: integer}
                    maxItems: 65536
                    type: array
                  durationMilliseconds: {format: int64, minimum: 0.0, type: integer}
                  intervalSeconds: {format: int64, minimum: 0.0, type: integer}
                  maxLatencyMicroseconds:
                    items: {format: int64, minimum: 0.0, type: integer}
                    maxItems: 65536
                    type: array
                  medianLatencyMicroseconds:
                    items: {format: int64, minimum: 0.0, type: integer}
                    maxItems: 65536
                    type: array
                  primaryChangesMilliseconds:
                    items: {format: int64, minimum: 0.0, type: integer}
                    maxItems: 65536
                    type: array
                  stalls:
                    items:
                      properties:
                        fromMilliseconds: {format: int64, minimum: 0.0, type: integer}
                        untilMilliseconds: {format: int64, minimum: 0.0, type: integer}
                      required: [fromMilliseconds, untilMilliseconds]
                      type: object
                    maxItems: 65536
                    type: array
                  startedAt: {format: date-time, maxLength: 1572864, type: string}
                  unacknowledged:
                    items: {format: int64, minimum: 0.0, type: integer}
                    maxItems: 65536
                    type: array
                required: [acknowledged, durationMilliseconds, intervalSeconds, maxLatencyMicroseconds, medianLatencyMicroseconds, startedAt,
                  unacknowledged]
                type: object
              writes:
                properties:
                  acknowledged: {format: int64, minimum: 0.0, type: integer}
                  applicationDowntimeMilliseconds: {format: int64, minimum: 0.0, type: integer}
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
