- moved: 1
  closed:
  - {cause: stored_program, user: shop, sessions: 2}
