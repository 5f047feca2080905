- '1': {user: shop, hidden: UserVariables, user_variables: [total], temporary_tables: Present, has_resource_group: true,
    transaction: {event_id: 2, isolation_level: REPEATABLE READ}}
  '2': {user: shop, hidden: Absent, user_variables: [], temporary_tables: Absent, has_resource_group: false}
  '3': {user: shop, hidden: Unknown, user_variables: [], temporary_tables: Unknown, has_resource_group: false}
