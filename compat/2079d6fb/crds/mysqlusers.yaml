spec:
  group: mysql.katazuke.dev
  names:
    kind: MySQLUser
    plural: mysqlusers
    shortNames: [myuser]
    singular: mysqluser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .spec.cluster, name: Cluster, type: string}
    - {jsonPath: .spec.name, name: User, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].status', name: Ready, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].reason', name: Reason, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].message', name: Message, priority: 1, type: string}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              adopt: {default: false, type: boolean}
              cluster:
                maxLength: 40
                type: string
                x-kubernetes-validations:
                - {rule: 'self.matches(r''^[a-z]([a-z0-9-]*[a-z0-9])?$'')'}
                - {rule: self == oldSelf}
              globalPrivileges:
                items:
                  maxLength: 32
                  type: string
                  x-kubernetes-validations:
                  - {rule: 'self.matches(r''^(?i)(PROCESS|REPLICATION CLIENT|REPLICATION SLAVE|SELECT|SHOW DATABASES|SHOW VIEW|RELOAD|FLUSH_TABLES|LOCK
                      TABLES)$'')'}
                  - {rule: '!self.matches(r''^(?i)(RELOAD|FLUSH_TABLES|LOCK TABLES)$'')'}
                maxItems: 8
                type: array
              grants:
                items:
                  properties:
                    database:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - {rule: 'self.matches(r''^[\x{20}-\x{7E}\x{A0}-\x{FFFF}]+$'') && !self.startsWith('' '') && !self.endsWith('' '')'}
                      - {rule: 'self in [''performance_schema'', ''sys''] || !self.matches(r''^(?i)(mysql|sys|information_schema|performance_schema)$'')'}
                    pattern: {type: boolean}
                    privileges:
                      items:
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^(?i)(ALL|ALL PRIVILEGES|ALTER|ALTER ROUTINE|CREATE|CREATE ROUTINE|CREATE TEMPORARY TABLES|CREATE
                            VIEW|DELETE|DROP|EVENT|EXECUTE|INDEX|INSERT|LOCK TABLES|REFERENCES|SELECT|SHOW VIEW|TRIGGER|UPDATE)$'')'}
                      maxItems: 20
                      minItems: 1
                      type: array
                    table:
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                      - {rule: 'self.matches(r''^[\x{20}-\x{7E}\x{A0}-\x{FFFF}]+$'') && !self.startsWith('' '') && !self.endsWith('' '')'}
                  required: [database, privileges]
                  type: object
                  x-kubernetes-validations:
                  - {rule: '!(self.database in [''performance_schema'', ''sys'']) || self.privileges.all(name, name.matches(r''^(?i)SELECT$''))'}
                  - {rule: '!has(self.pattern) || !self.pattern || (!has(self.table) && self.database.matches(r''^([^%\\]|\\_)*%$''))'}
                  - {rule: '!has(self.pattern) || !self.pattern || !self.database.matches(r''^(?i)((m(y(s(q(l)?)?)?)?)?|(s(y(s)?)?)?|(i(n(f(o(r(m(a(t(i(o(n(\\?_(s(c(h(e(m(a)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?|(p(e(r(f(o(r(m(a(n(c(e(\\?_(s(c(h(e(m(a)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)%$'')'}
                maxItems: 64
                type: array
              maxConnections: {default: 0, format: int64, maximum: 100000.0, minimum: 0.0, type: integer}
              name:
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - {rule: self == oldSelf}
                - {rule: 'self.matches(r''^[\x{20}-\x{7E}\x{A0}-\x{FFFF}]+$'') && !self.startsWith('' '') && !self.endsWith('' '')'}
                - {rule: '!self.matches(r''^(root$|mysql[.]|katazuke_|kz_)'')'}
              password:
                default: {gracePeriod: 1h, rotation: 0}
                properties:
                  gracePeriod:
                    default: 1h
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: 'string(self) == ''0'' || self == string(self) && self != '''' && self.matches(r''^(0|(\d*\.?\d+y)?(\d*\.?\d+w)?(\d*\.?\d+d)?(\d*\.?\d+([hms]|[mnuµ]s))*)$'')'}
                  rotation: {default: 0, format: int64, maximum: 4294967295.0, minimum: 0.0, type: integer}
                  secretKeyRef:
                    properties:
                      key: {maxLength: 253, minLength: 1, type: string}
                      name: {maxLength: 253, pattern: '^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$', type: string}
                    required: [key, name]
                    type: object
                type: object
              requireTLS: {default: false, type: boolean}
            required: [cluster, name]
            type: object
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', reason: Unseen, status: Unknown, type: Ready}
              observedGeneration: 0
            properties:
              claimed: {type: boolean}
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
              observedGeneration: {format: int64, type: integer}
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - {rule: size(self.metadata.name) <= 200}
    served: true
    storage: true
    subresources:
      status: {}
