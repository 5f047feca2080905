- connections:
    '1': Absent
    '2': UserVariables
    '3': Locks
    '4': SqlPrepared
    '5': Unknown
- connections:
    '1': StoredProgram
