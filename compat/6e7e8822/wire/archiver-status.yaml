- completeUntil: 1
  catalog: {readAt: 2, backups: [], unrestoredPredecessor: db/shop/5b1f}
