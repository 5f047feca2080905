- settings: example-digest
  counts: {example: 2}
  last_error: example
  is_copying: true
