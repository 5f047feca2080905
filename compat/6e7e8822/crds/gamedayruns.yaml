spec:
  versions:
  - schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              run:
                properties:
                  abortAfterWritesUnavailableFor:
                    maxLength: 32
                    x-kubernetes-validations:
                    - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\\
                        d+([hms]|[mnu\xB5]s))*)$') && self.matches('[1-9]')"}
                  drills:
                    items:
                      properties:
                        hypothesis:
                          properties:
                            recoveredWithin:
                              maxLength: 32
                              x-kubernetes-validations:
                              - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\\
                                  d*\\.?\\d+([hms]|[mnu\xB5]s))*)$') && self.matches('[1-9]')"}
                            writesUnavailableAtMost:
                              maxLength: 32
                              x-kubernetes-validations:
                              - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\\
                                  d*\\.?\\d+([hms]|[mnu\xB5]s))*)$') && self.matches('[1-9]')"}
                        lasts:
                          maxLength: 32
                          x-kubernetes-validations:
                          - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\\
                              .?\\d+([hms]|[mnu\xB5]s))*)$') && [(double('0' + self.find('[0-9.]+y').replace('y', '')) * 365.0\
                              \ + double('0' + self.find('[0-9.]+w').replace('w', '')) * 7.0 + double('0' + self.find('[0-9.]+d').replace('d',\
                              \ '')) * 1.0) * 86400.0 + double(duration('0s' + self.find('([0-9.]+[hmsnu\xB5]+)*$')).getSeconds())].all(s,\
                              \ s >= 1.0 && s < 1801.0)"}
                      x-kubernetes-validations:
                      - {rule: "!(self.scenario in ['FailApi', 'SlowApi', 'ConflictApi', 'CrashOperator', 'LoseLease']) ||\
                          \ !has(self.lasts) || !(self.lasts != '' && self.lasts.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\\
                          d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\d+([hms]|[mnu\xB5]s))*)$')) || [(double('0' + self.lasts.find('[0-9.]+y').replace('y',\
                          \ '')) * 365.0 + double('0' + self.lasts.find('[0-9.]+w').replace('w', '')) * 7.0 + double('0' +\
                          \ self.lasts.find('[0-9.]+d').replace('d', '')) * 1.0) * 86400.0 + double(duration('0s' + self.lasts.find('([0-9.]+[hmsnu\xB5\
                          ]+)*$')).getSeconds())].all(s, s >= 0.0 && s < 121.0)"}
                      required: [name, scenario]
                  steadyFor:
                    maxLength: 32
                    x-kubernetes-validations:
                    - {rule: "self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\\
                        d+([hms]|[mnu\xB5]s))*)$') && self.matches('[1-9]')"}
                required: [cluster, drills]
            required: [run]
          status:
            properties:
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
                required: [acknowledged, durationMilliseconds, intervalSeconds, maxLatencyMicroseconds, medianLatencyMicroseconds,
                  startedAt, unacknowledged]
                type: object
        required: [spec]
