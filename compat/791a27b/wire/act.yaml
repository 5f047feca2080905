- {kind: Initialise}
- kind: Clone
  donor: {instance: shop-1, host: shop-1.shop.db.svc, port: 58, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
- {kind: Boot}
- {kind: Resume}
- {kind: RenewUuid}
- kind: Follow
  source: {instance: shop-1, host: shop-1.shop.db.svc, port: 63, uuid: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
  within: 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-66
- {kind: Admit, source: 3e11fa47-71ca-11e1-9e33-c80aa9429562}
- {kind: Fence}
- {kind: FenceSelf}
- {kind: CatchUp}
- {kind: Promote, until: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-68', k: 68}
- {kind: SemiSync, k: 69}
- {kind: Open, k: 70}
- {kind: ServeReads}
- {kind: OpenReads}
- {kind: CloseReads}
- {kind: Freeze, id: example-id, wait_milliseconds: 72}
- {kind: Kill}
- {kind: Stop}
- {kind: Trim, epoch: 73, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-75'}
- {kind: Discard, epoch: 75, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-77'}
- {kind: DiscardRelayLogs, kept: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-78'}
- {kind: DropArchive, name: example-name, gtids: '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-80', older_than_seconds: 80}
- {kind: EnsureApp}
- {kind: Peers}
- kind: PutBack
  settings: [example-settings]
