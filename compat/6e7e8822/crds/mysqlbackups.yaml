spec:
  versions:
  - schema:
      openAPIV3Schema:
        properties:
          status:
            properties:
              image: {maxLength: 1572864, type: string}
              interruptedJobs:
                items: {maxLength: 1572864, type: string}
                maxItems: 65536
                type: array
              permanentFailure: {type: boolean}
              specHash: {maxLength: 1572864, type: string}
        required: [spec]
