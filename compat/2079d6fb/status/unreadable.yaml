situation: RecordUnreadable
conditions:
- {type: Ready, reason: RecordUnreadable}
- {type: Available, reason: RecordUnreadable}
- {type: Healthy, reason: RecordUnreadable}
- {type: Durable, reason: RecordUnreadable}
- {type: FailoverPossible, reason: RecordUnreadable}
