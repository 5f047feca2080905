- kind: ValidatingAdmissionPolicy
  metadata: {name: katazuke-mysql-resources}
- kind: ValidatingAdmissionPolicyBinding
  metadata: {name: katazuke-mysql-resources}
