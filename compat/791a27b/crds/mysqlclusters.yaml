spec:
  group: mysql.katazuke.dev
  names:
    categories: [all]
    kind: MySQLCluster
    plural: mysqlclusters
    shortNames: [myc]
    singular: mysqlcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - {jsonPath: .status.situation, name: Situation, type: string}
    - {jsonPath: .status.primary, name: Primary, type: string}
    - {jsonPath: '.status.conditions[?(@.type=="Ready")].status', name: Ready, type: string}
    - {jsonPath: .metadata.creationTimestamp, name: Age, type: date}
    - {jsonPath: .status.why, name: Why, priority: 1, type: string}
    - {jsonPath: .status.ha.epoch, name: Epoch, priority: 1, type: integer}
    name: v1alpha1
    schema:
      openAPIV3Schema:
        properties:
          spec:
            properties:
              adopt:
                properties:
                  clusterUid:
                    maxLength: 63
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9A-Za-z-]+$'')'}
                required: [clusterUid]
                type: object
              config:
                additionalProperties: {maxLength: 1024, type: string}
                maxProperties: 64
                type: object
                x-kubernetes-validations:
                - {rule: 'self.all(key, key.matches(r''^[A-Za-z][A-Za-z0-9_.-]{0,127}$''))'}
                - {rule: 'self.all(key, !self[key].matches(r''[\x00-\x08\x0a-\x1f\x7f]''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*load$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*load_add$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*early_plugin_load$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*dir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*rpl_semi_sync_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*clone$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*clone_valid_donor_list$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*group_replication.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*sync_binlog$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_flush_log_at_trx_commit$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_doublewrite$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_flush_method$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_error_action$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_order_commits$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*sync_relay_log$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*relay_log_recovery$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*relay_log_purge$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*disabled_storage_engines$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*performance_schema$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*performance_schema_max_thread_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*gtid_mode$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*enforce_gtid_consistency$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*log_bin$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*log_bin_index$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*log_replica_updates$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*log_slave_updates$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_format$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_transaction_compression$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_encryption$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*relay_log$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*relay_log_index$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replica_preserve_commit_order$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*slave_preserve_commit_order$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replication_sender_observe_commit_only$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replica_allow_higher_version_source$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replicate_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_do_db$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*binlog_ignore_db$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replica_skip_errors$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*slave_skip_errors$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replica_exec_mode$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*slave_exec_mode$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*init_replica$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*init_slave$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*replica_start$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*slave_start$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*super_read_only$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*transaction_read_only$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_read_only$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_force_recovery$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*help$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*validate_config$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*tc_heuristic_recover$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*read_only$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*offline_mode$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*init_file$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*grant_tables$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*upgrade$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*initialize$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*initialize_insecure$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*daemonize$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*server_id$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*server_id_bits$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*datadir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*basedir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*tmpdir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*chroot$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*user$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*pid_file$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*secure_file_priv$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*report_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*log_error$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*slow_query_log_file$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_data_home_dir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_log_group_home_dir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_undo_directory$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_doublewrite_dir$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*innodb_directories$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*socket$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*port$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*bind_address$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*networking$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*admin_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*create_admin_listener_thread$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*mysqlx.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*ssl$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*ssl_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*persisted_globals_load$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*defaults_.*$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*no_defaults$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*login_path$''))'}
                - {rule: 'self.all(key, !key.lowerAscii().replace(''-'', ''_'').matches(r''^((loose|skip|disable|enable|maximum|plugin)_)*set_variable$''))'}
              deletion:
                default: {onScaleDown: Retain, policy: Retain, protection: false}
                properties:
                  onScaleDown:
                    default: Retain
                    enum: [Retain, Delete]
                    type: string
                  policy:
                    default: Retain
                    enum: [Retain, Delete]
                    type: string
                  protection: {default: false, type: boolean}
                type: object
              durability:
                default: {acknowledge: Received, whenShort: Block}
                properties:
                  acknowledge:
                    default: Received
                    enum: [Received, Fsynced]
                    type: string
                  whenShort:
                    default: Block
                    enum: [Block, Continue]
                    type: string
                type: object
              failover:
                default: {silenceSeconds: 5}
                properties:
                  silenceSeconds:
                    default: 5
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 300}
                type: object
              gameDays:
                properties:
                  blastClassMax:
                    format: int32
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self >= 1 && self <= 3}
                required: [blastClassMax]
                type: object
              image:
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - {rule: self.matches(r'^\S+$')}
              offline: {default: false, type: boolean}
              paused: {default: false, type: boolean}
              podTemplate:
                default: {fsGroup: 999, runAsUser: 999}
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
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                  type: object
                                weight: {format: int32, type: integer}
                              required: [preference, weight]
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                  type: object
                                type: array
                            required: [nodeSelectorTerms]
                            type: object
                        type: object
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
                                              key: {type: string}
                                              operator: {type: string}
                                              values:
                                                items: {type: string}
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties: {type: string}
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items: {type: string}
                                      type: array
                                    mismatchLabelKeys:
                                      items: {type: string}
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {type: string}
                                              operator: {type: string}
                                              values:
                                                items: {type: string}
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties: {type: string}
                                          type: object
                                      type: object
                                    namespaces:
                                      items: {type: string}
                                      type: array
                                    topologyKey: {type: string}
                                  required: [topologyKey]
                                  type: object
                                weight: {format: int32, type: integer}
                              required: [podAffinityTerm, weight]
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties: {type: string}
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items: {type: string}
                                  type: array
                                mismatchLabelKeys:
                                  items: {type: string}
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties: {type: string}
                                      type: object
                                  type: object
                                namespaces:
                                  items: {type: string}
                                  type: array
                                topologyKey: {type: string}
                              required: [topologyKey]
                              type: object
                            type: array
                        type: object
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
                                              key: {type: string}
                                              operator: {type: string}
                                              values:
                                                items: {type: string}
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties: {type: string}
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items: {type: string}
                                      type: array
                                    mismatchLabelKeys:
                                      items: {type: string}
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key: {type: string}
                                              operator: {type: string}
                                              values:
                                                items: {type: string}
                                                type: array
                                            required: [key, operator]
                                            type: object
                                          type: array
                                        matchLabels:
                                          additionalProperties: {type: string}
                                          type: object
                                      type: object
                                    namespaces:
                                      items: {type: string}
                                      type: array
                                    topologyKey: {type: string}
                                  required: [topologyKey]
                                  type: object
                                weight: {format: int32, type: integer}
                              required: [podAffinityTerm, weight]
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties: {type: string}
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items: {type: string}
                                  type: array
                                mismatchLabelKeys:
                                  items: {type: string}
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key: {type: string}
                                          operator: {type: string}
                                          values:
                                            items: {type: string}
                                            type: array
                                        required: [key, operator]
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties: {type: string}
                                      type: object
                                  type: object
                                namespaces:
                                  items: {type: string}
                                  type: array
                                topologyKey: {type: string}
                              required: [topologyKey]
                              type: object
                            type: array
                        type: object
                    type: object
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  fsGroup:
                    default: 999
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self > 0 && self < 2147483648}
                  imagePullSecrets:
                    items:
                      properties:
                        name: {type: string}
                      required: [name]
                      type: object
                    type: array
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  nodeSelector:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                  priorityClassName: {maxLength: 253, type: string}
                  runAsUser:
                    default: 999
                    format: int64
                    type: integer
                    x-kubernetes-validations:
                    - {rule: self > 0 && self < 2147483648}
                  runtimeClassName: {maxLength: 253, type: string}
                  tolerations:
                    items:
                      properties:
                        effect: {type: string}
                        key: {type: string}
                        operator: {type: string}
                        tolerationSeconds: {format: int64, type: integer}
                        value: {type: string}
                      type: object
                    type: array
                  topologySpreadConstraints:
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key: {type: string}
                                  operator: {type: string}
                                  values:
                                    items: {type: string}
                                    type: array
                                required: [key, operator]
                                type: object
                              type: array
                            matchLabels:
                              additionalProperties: {type: string}
                              type: object
                          type: object
                        matchLabelKeys:
                          items: {type: string}
                          type: array
                        maxSkew: {format: int32, type: integer}
                        minDomains: {format: int32, type: integer}
                        nodeAffinityPolicy: {type: string}
                        nodeTaintsPolicy: {type: string}
                        topologyKey: {type: string}
                        whenUnsatisfiable: {type: string}
                      required: [maxSkew, topologyKey, whenUnsatisfiable]
                      type: object
                    type: array
                type: object
              primaryService:
                default: {type: ClusterIP}
                properties:
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  type:
                    default: ClusterIP
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
              reads:
                default: Available
                enum: [Available, Strict]
                type: string
              rebuild:
                default: {keepArchiveFor: 30d, keepOldVolumeFor: 24h, policy: Auto}
                properties:
                  keepArchiveFor:
                    default: 30d
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9]{1,5}[smhd]$'')'}
                  keepOldVolumeFor:
                    default: 24h
                    maxLength: 16
                    type: string
                    x-kubernetes-validations:
                    - {rule: 'self.matches(r''^[0-9]{1,5}[smhd]$'')'}
                  policy:
                    default: Auto
                    enum: [Auto, Manual]
                    type: string
                type: object
              replicaService:
                default: {type: ClusterIP}
                properties:
                  annotations:
                    additionalProperties: {maxLength: 8192, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key.lowerAscii()).hasValue() && !key.startsWith(''mysql.katazuke.dev/''))'}
                  labels:
                    additionalProperties: {maxLength: 63, type: string}
                    maxProperties: 32
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(key, !format.qualifiedName().validate(key).hasValue() && !format.labelValue().validate(self[key]).hasValue())'}
                    - {rule: 'self.all(key, !key.startsWith(''mysql.katazuke.dev/'') && !key.startsWith(''app.kubernetes.io/''))'}
                  type:
                    default: ClusterIP
                    enum: [ClusterIP, NodePort, LoadBalancer]
                    type: string
                type: object
              replicas:
                default: 3
                format: int32
                type: integer
                x-kubernetes-validations:
                - {rule: self >= 1 && self <= 9}
              resources:
                default: {}
                properties:
                  limits:
                    additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                    maxProperties: 16
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                  requests:
                    additionalProperties: {maxLength: 32, x-kubernetes-int-or-string: true}
                    maxProperties: 16
                    type: object
                    x-kubernetes-validations:
                    - {rule: 'self.all(name, isQuantity(string(self[name])))'}
                type: object
                x-kubernetes-validations:
                - {rule: '!has(self.requests) || !has(self.limits) || self.requests.all(name, !(name in self.limits) || !isQuantity(string(self.requests[name]))
                    || !isQuantity(string(self.limits[name])) || quantity(string(self.requests[name])).compareTo(quantity(string(self.limits[name])))
                    <= 0)'}
              storage:
                properties:
                  size:
                    maxLength: 32
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - {rule: isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))}
                  storageClassName: {maxLength: 253, type: string}
                required: [size]
                type: object
                x-kubernetes-validations:
                - {rule: has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName
                    == oldSelf.storageClassName)}
            required: [image, storage]
            type: object
            x-kubernetes-validations:
            - {rule: self.replicas > 1 || oldSelf.replicas == 1 || self.durability.acknowledge != 'Fsynced'}
            - {rule: '!has(self.adopt) || (has(oldSelf.adopt) && self.adopt == oldSelf.adopt)'}
          status:
            default:
              conditions:
              - {lastTransitionTime: '1970-01-01T00:00:00Z', reason: Unseen, status: Unknown, type: Ready}
              observedGeneration: 0
              situation: Unseen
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
              ha:
                properties:
                  ackers:
                    items:
                      properties:
                        incarnation: {type: string}
                        ordinal: {format: int64, minimum: 0.0, type: integer}
                        uuid: {type: string}
                      required: [incarnation, ordinal, uuid]
                      type: object
                    type: array
                  acknowledge:
                    enum: [Received, Fsynced]
                    type: string
                  adopted: {format: int64, minimum: 0.0, type: integer}
                  bootstrap:
                    properties:
                      ordinal: {format: int64, minimum: 0.0, type: integer}
                      volume: {type: string}
                    required: [ordinal, volume]
                    type: object
                  deposed:
                    items:
                      properties:
                        epoch: {format: int64, minimum: 0.0, type: integer}
                        kept: {type: string}
                        strict: {type: boolean}
                        unasked: {type: boolean}
                        uuid: {type: string}
                        why: {type: string}
                      required: [epoch, kept, strict, uuid]
                      type: object
                    type: array
                  enforce:
                    enum: [Received, Fsynced]
                    type: string
                  epoch: {format: int64, minimum: 0.0, type: integer}
                  givenUp:
                    items:
                      properties:
                        generation: {format: int64, minimum: 0.0, type: integer}
                        ordinal: {format: int64, minimum: 0.0, type: integer}
                        volume: {type: string}
                      required: [generation, ordinal, volume]
                      type: object
                    type: array
                  handledConsents:
                    items: {type: string}
                    type: array
                  handledRequests:
                    items: {type: string}
                    type: array
                  k: {format: int64, minimum: 0.0, type: integer}
                  notStrict: {format: int64, minimum: 0.0, type: integer}
                  primary:
                    properties:
                      incarnation: {type: string}
                      ordinal: {format: int64, minimum: 0.0, type: integer}
                      uuid: {type: string}
                    required: [ordinal, uuid]
                    type: object
                  transition:
                    properties:
                      from: {format: int64, minimum: 0.0, type: integer}
                      id: {type: string}
                      kind:
                        enum: [Failover, Switchover, Reconfigure]
                        type: string
                      out:
                        items: {format: int64, minimum: 0.0, type: integer}
                        type: array
                      since: {format: int64, minimum: 0.0, type: integer}
                      step:
                        enum: [Fencing, Demoting, Promoting, Removing]
                        type: string
                      to: {format: int64, minimum: 0.0, type: integer}
                    required: [id, kind, since, step]
                    type: object
                  version: {format: int64, minimum: 0.0, type: integer}
                  volumes:
                    items:
                      properties:
                        generation: {format: int64, minimum: 0.0, type: integer}
                        ordinal: {format: int64, minimum: 0.0, type: integer}
                      required: [generation, ordinal]
                      type: object
                    type: array
                  watermark: {type: string}
                required: [acknowledge, epoch, k, version]
                type: object
              instances:
                items:
                  properties:
                    archives:
                      properties:
                        bytes: {format: int64, minimum: 0.0, type: integer}
                        count: {format: int64, minimum: 0.0, type: integer}
                        newest:
                          items:
                            properties:
                              at: {format: date-time, type: string}
                              bytes: {format: int64, minimum: 0.0, type: integer}
                              gtids: {type: string}
                              name: {type: string}
                              reason: {type: string}
                            required: [bytes, gtids, name, reason]
                            type: object
                          type: array
                          x-kubernetes-list-map-keys: [name]
                          x-kubernetes-list-type: map
                      required: [bytes, count]
                      type: object
                    errantGtids: {type: string}
                    message: {type: string}
                    name: {type: string}
                    role:
                      enum: [Primary, Replica]
                      type: string
                    situation: {type: string}
                    volume: {type: string}
                  required: [name, situation]
                  type: object
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              lastFailover:
                properties:
                  at: {format: date-time, type: string}
                  from: {type: string}
                  reason: {type: string}
                  to: {type: string}
                  writeGapMilliseconds: {format: int64, minimum: 0.0, type: integer}
                required: [at, from, reason, to]
                type: object
              lastSwitchover:
                properties:
                  at: {format: date-time, type: string}
                  from: {type: string}
                  reason: {type: string}
                  to: {type: string}
                  writeGapMilliseconds: {format: int64, minimum: 0.0, type: integer}
                required: [at, from, reason, to]
                type: object
              observedGeneration: {format: int64, type: integer}
              onDeletion: {type: string}
              primary: {type: string}
              readyInstances: {format: int32, type: integer}
              replicas: {format: int32, type: integer}
              retainedVolumes:
                items:
                  properties:
                    deleteAfter: {format: date-time, type: string}
                    name: {type: string}
                    reason: {type: string}
                    since: {format: date-time, type: string}
                  required: [name, reason]
                  type: object
                type: array
                x-kubernetes-list-map-keys: [name]
                x-kubernetes-list-type: map
              selector: {type: string}
              situation: {type: string}
              why: {type: string}
            type: object
        required: [spec]
        type: object
        x-kubernetes-validations:
        - {rule: 'size(self.metadata.name) <= 40 && self.metadata.name.matches(r''^[a-z]([a-z0-9-]*[a-z0-9])?$'')'}
    served: true
    storage: true
    subresources:
      scale: {labelSelectorPath: .status.selector, specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}
      status: {}
