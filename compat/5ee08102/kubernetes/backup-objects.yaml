restore-job:
  metadata:
    annotations: {mysql.katazuke.dev/target-hash: 3a9c4a4aaa6d543668da895e2184c8cdba50c6afa3b0dd90b71faeeb8e99e4ef}
