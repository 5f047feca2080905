- lag_seconds: 1
  state: {kind: Connecting}
- lag_seconds: 1
  state: {kind: Unreachable, message: example}
- lag_seconds: 1
  state: {kind: Stopped, message: example}
- lag_seconds: 1
  state: {gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9', kind: Diverged}
- lag_seconds: 1
  state: {kind: Following}
- lag_seconds: 1
  state: {kind: CatchingUp}
- lag_seconds: 1
  state: {kind: CaughtUp}
- comparison: {kind: Pending, message: example}
  lag_seconds: 0
  state: {kind: Following}
  upstream: {host: legacy.example.com, is_running: true, kind: Channel}
- comparison: {kind: Equal, message: example}
  lag_seconds: 0
  state: {kind: Following}
  upstream: {kind: Group}
- comparison: {kind: Different, message: example}
  lag_seconds: 0
  state: {kind: Following}
- comparison: {incomplete: true, kind: Pending, message: example}
  lag_seconds: 0
  state: {kind: Following}
  writers: {kind: Nobody}
- lag_seconds: 0
  state: {kind: Following}
  writers: {kind: Possible, message: example}
- is_demoted: true
  lag_seconds: 0
  state: {kind: Following}
- cancellation: Awaited
  is_cluster: true
  lag_seconds: 0
  source_demotion: {id: move-1, is_withdrawn: true}
  state: {kind: Following}
- cancellation: Confirmed
  lag_seconds: 0
  state: {kind: Following}
- cancellation: Unconfirmed
  lag_seconds: 0
  state: {kind: Following}
