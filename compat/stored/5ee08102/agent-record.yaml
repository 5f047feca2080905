- seen: {version: 1, epoch: 2}
  orderly_stop: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9'
