- '1':
    has_resource_group: true
    hidden: UserVariables
    temporary_tables: Present
    transaction: {event_id: 2, isolation_level: REPEATABLE READ}
    user: shop
    user_variables: [total]
  '2':
    has_resource_group: false
    hidden: Absent
    temporary_tables: Absent
    transaction: null
    user: shop
    user_variables: []
  '3':
    has_resource_group: false
    hidden: Unknown
    temporary_tables: Unknown
    transaction: null
    user: shop
    user_variables: []
