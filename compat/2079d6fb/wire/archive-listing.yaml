- archive: {at_seconds: 38, bytes: 37, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37', kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40',
    name: example-name, reason: Trim, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  files: [example-files]
- archive: {at_seconds: 38, bytes: 37, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37', kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40',
    name: example-name, reason: Reclone, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  files: [example-files]
- archive: {at_seconds: 38, bytes: 37, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37', kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40',
    name: example-name, reason: Discard, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  files: [example-files]
- archive: {at_seconds: 38, bytes: 37, epoch: 35, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-37', kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40',
    name: example-name, reason: Unknown, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  files: [example-files]
