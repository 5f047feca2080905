- acknowledge: Fsynced
  cloned: false
  filtered: null
  losses: 0
  not_strict: []
  orderly_stop: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
  peers: []
  resumed: null
  seen: {epoch: 2, version: 1}
  self_fenced: null
  stopped: false
  told: null
  unlogged: ''
- acknowledge: Fsynced
  before_clone: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
  cloned: false
  filtered: null
  losses: 0
  not_strict: []
  peers: []
  resumed: null
  seen: {epoch: 2, version: 1}
  self_fenced: null
  stopped: false
  told: null
  unlogged: ''
- acknowledge: Fsynced
  binlog_filter: {ended_at_seconds: 3, filter: binlog_do_db=shop}
  cloned: false
  filtered: null
  losses: 0
  not_strict: []
  peers: []
  resumed: null
  seen: {epoch: 2, version: 1}
  self_fenced: null
  stopped: false
  told: null
  unlogged: ''
