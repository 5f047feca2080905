- connections: [1, 2]
  with_user_variables: [2]
