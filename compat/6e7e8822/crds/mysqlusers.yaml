spec:
  versions:
  - schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              globalPrivileges:
                items:
                  x-kubernetes-validations:
                  - {rule: 'self.matches(r''^(?i)(PROCESS|REPLICATION CLIENT|REPLICATION SLAVE|SELECT|SHOW DATABASES|SHOW
                      VIEW|RELOAD|FLUSH_TABLES|LOCK TABLES)$'')'}
                  - {rule: '!self.matches(r''^(?i)(RELOAD|FLUSH_TABLES|LOCK TABLES)$'')'}
              grants:
                items:
                  properties:
                    database:
                      x-kubernetes-validations:
                      - {rule: 'self in [''performance_schema'', ''sys''] || !self.matches(r''^(?i)(mysql|sys|information_schema|performance_schema)$'')'}
                    pattern: {type: boolean}
                    privileges:
                      items:
                        x-kubernetes-validations:
                        - {rule: 'self.matches(r''^(?i)(ALL|ALL PRIVILEGES|ALTER|ALTER ROUTINE|CREATE|CREATE ROUTINE|CREATE
                            TEMPORARY TABLES|CREATE VIEW|DELETE|DROP|EVENT|EXECUTE|INDEX|INSERT|LOCK TABLES|REFERENCES|SELECT|SHOW
                            VIEW|TRIGGER|UPDATE)$'')'}
                  x-kubernetes-validations:
                  - {rule: '!(self.database in [''performance_schema'', ''sys'']) || self.privileges.all(name, name.matches(r''^(?i)SELECT$''))'}
                  - {rule: '!has(self.pattern) || !self.pattern || (!has(self.table) && self.database.matches(r''^([^%\\]|\\_)*%$''))'}
                  - {rule: '!has(self.pattern) || !self.pattern || !self.database.matches(r''^(?i)((m(y(s(q(l)?)?)?)?)?|(s(y(s)?)?)?|(i(n(f(o(r(m(a(t(i(o(n(\\?_(s(c(h(e(m(a)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?|(p(e(r(f(o(r(m(a(n(c(e(\\?_(s(c(h(e(m(a)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)?)%$'')'}
                  required: [database, privileges]
              password:
                properties:
                  gracePeriod:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: "string(self) == '0' || self == string(self) && self != '' && self.matches(r'^(0|(\\d*\\.?\\\
                        d+y)?(\\d*\\.?\\d+w)?(\\d*\\.?\\d+d)?(\\d*\\.?\\d+([hms]|[mnu\xB5]s))*)$')"}
            required: [cluster, name]
        required: [spec]
