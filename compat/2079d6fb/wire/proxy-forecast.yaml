- closed:
  - {cause: stored_program, sessions: 2, user: shop}
  moved: 1
