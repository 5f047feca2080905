- pages:
  - [1, 2]
  tablespaces:
    '1': shop/orders
