- my_cnf: example
  target: '9.7'
