image:
  architectures: [amd64, any]
