- problems:
  - advice: example
    cause: example
    count: 1
    names: [shop.orders]
