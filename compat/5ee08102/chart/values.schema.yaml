properties:
  image:
    properties:
      architectures:
        items:
          enum: [any]
