- state: {kind: Following}
  comparison: {kind: Pending, message: example}
  upstream: {kind: Channel, host: legacy.example.com, is_running: true}
- state: {kind: Following}
  comparison: {kind: Equal, message: example}
  upstream: {kind: Group}
- state: {kind: Following}
  comparison: {kind: Different, message: example}
