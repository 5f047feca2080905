- server_uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562
  result: {kind: Different, message: example}
  is_final: true
