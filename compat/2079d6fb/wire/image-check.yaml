- error: example
  version: '9.7.0'
