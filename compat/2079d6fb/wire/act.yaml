- {kind: Initialise}
- donor: {host: shop-1.shop.db.svc, instance: shop-1, port: 58, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  kind: Clone
- {kind: Boot}
- {kind: Resume}
- {kind: RenewUuid}
- acknowledge: false
  kind: Follow
  source: {host: shop-1.shop.db.svc, instance: shop-1, port: 63, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  within: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-66
- {kind: Admit, source: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
- {kind: Fence}
- {kind: FenceSelf}
- {kind: CatchUp}
- {k: 68, kind: Promote, until: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-68'}
- {k: 69, kind: SemiSync}
- {k: 70, kind: Open}
- {kind: ServeReads}
- {kind: OpenReads}
- {kind: CloseReads}
- {id: example-id, kind: Freeze, wait_milliseconds: 72}
- {kind: Kill}
- {kind: Stop}
- {epoch: 73, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-75', kind: Trim}
- {epoch: 75, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-77', kind: Discard}
- {kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-78', kind: DiscardRelayLogs}
- {gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-80', kind: DropArchive, name: example-name, older_than_seconds: 80}
- {kind: EnsureApp}
- {kind: Peers}
- kind: PutBack
  settings: [example-settings]
- {gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9', kind: CommitEmpty}
- acknowledge: true
  kind: Follow
  source: {host: shop-1.shop.db.svc, instance: shop-1, port: 3306, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  within: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9
- {kind: UnblockApplier}
- kind: Warm
  source: {host: shop-1.shop.db.svc, instance: shop-1, port: 3306, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
- {id: example-id, kind: Freeze, target: shop-1, wait_milliseconds: 1}
- acknowledge: true
  defer_applier: true
  kind: Follow
  source: {host: shop-1.shop.db.svc, instance: shop-1, port: 63, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  within: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-66
