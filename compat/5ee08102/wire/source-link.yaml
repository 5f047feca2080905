- state: {kind: Following}
  comparison: {kind: Pending, message: example, incomplete: true}
  writers: {kind: Nobody}
- state: {kind: Following}
  writers: {kind: Possible, message: example}
