- archive: {name: example-name, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37',
    bytes: 37, at_seconds: 38, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40', reason: Trim}
  files: [example-files]
- archive: {name: example-name, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37',
    bytes: 37, at_seconds: 38, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40', reason: Reclone}
  files: [example-files]
- archive: {name: example-name, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37',
    bytes: 37, at_seconds: 38, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40', reason: Discard}
  files: [example-files]
- archive: {name: example-name, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37',
    bytes: 37, at_seconds: 38, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40', reason: Unknown}
  files: [example-files]
