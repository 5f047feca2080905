- {kind: Done}
- {has_old_password: true, kind: User, problem: example}
- {kind: NotAdopted}
- {kind: Postponed, message: example}
- {kind: Forbidden, message: example}
- {kind: Failed, message: example}
- {init: null, kind: Database}
- init: {kind: ScriptNeeded}
  kind: Database
- init: {kind: Running}
  kind: Database
- init: {kind: Succeeded}
  kind: Database
- init: {attempt: 1, error: example, kind: Failed}
  kind: Database
- init: {attempt: 1, kind: Interrupted}
  kind: Database
- {kind: PasswordDiffers}
