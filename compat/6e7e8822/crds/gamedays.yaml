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
              schedule:
                x-kubernetes-validations:
                - {rule: 'self.matches(r''(?i)^\s*(@hourly|@daily|@midnight|@weekly|@monthly|@yearly|@annually|((0*[0-5]?[0-9])\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([01]?[0-9]|2[0-3]))\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|[12][0-9]|3[01])w?|lw?)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+((0*([1-9]|1[0-2])|jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\b|/[0-9]+\b|[+]?[*?]|[,-])+\s+(([+]?(0*[0-7]|sun|mon|tue|wed|thu|fri|sat)l?|l|#[1-5l])\b|/[0-9]+\b|[+]?[*?]|[,-])+)\s*$'')
                    || self.matches(r''(?i)^\s*@every'') || self.matches(''(?i)TZ='') || self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
                - {rule: '!self.matches(r''(?i)^\s*@every'')'}
                - {rule: '!self.matches(''(?i)TZ='')'}
                - {rule: '!self.matches(r''^\s*[0-9*?]\S*(\s+\S+){5}'')'}
              window:
                maxLength: 32
                x-kubernetes-validations:
                - {rule: "string(self) == '0' || self == string(self) && self != '' && self.matches(r'^(0|(\\d*\\.?\\d+y)?(\\\
                    d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\d+([hms]|[mnu\xB5]s))*)$')"}
            required: [run]
        required: [spec]
