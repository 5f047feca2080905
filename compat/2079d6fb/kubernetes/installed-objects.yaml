- kind: CustomResourceDefinition
  metadata:
    labels: {mysql.katazuke.dev/protected: 'true'}
    name: mysqlclusters.mysql.katazuke.dev
- kind: Namespace
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke, pod-security.kubernetes.io/enforce: restricted}
    name: katazuke-system
- kind: ServiceAccount
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
    namespace: katazuke-system
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
- kind: ClusterRoleBinding
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: katazuke-operator}
- kind: Role
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
    namespace: katazuke-system
- kind: RoleBinding
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
    namespace: katazuke-system
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: katazuke-operator}
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke, rbac.authorization.k8s.io/aggregate-to-admin: 'true', rbac.authorization.k8s.io/aggregate-to-edit: 'true',
      rbac.authorization.k8s.io/aggregate-to-view: 'true'}
    name: katazuke-view
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke, rbac.authorization.k8s.io/aggregate-to-admin: 'true', rbac.authorization.k8s.io/aggregate-to-edit: 'true'}
    name: katazuke-edit
- kind: ValidatingAdmissionPolicy
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-protected-clusters
- kind: ValidatingAdmissionPolicyBinding
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-protected-clusters
- kind: ValidatingAdmissionPolicy
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-protected-objects
- kind: ValidatingAdmissionPolicyBinding
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-protected-objects
- kind: Deployment
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
    namespace: katazuke-system
  spec:
    selector:
      matchLabels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
- kind: PodDisruptionBudget
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-operator
    namespace: katazuke-system
  spec:
    selector:
      matchLabels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
- kind: CustomResourceDefinition
  metadata: {name: gamedays.mysql.katazuke.dev}
- kind: CustomResourceDefinition
  metadata: {name: gamedayruns.mysql.katazuke.dev}
- kind: ServiceAccount
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday
    namespace: katazuke-system
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday
- kind: ClusterRoleBinding
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: katazuke-gameday}
- kind: Role
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday
    namespace: katazuke-system
- kind: RoleBinding
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday
    namespace: katazuke-system
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: katazuke-gameday}
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday-pods
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke, rbac.authorization.k8s.io/aggregate-to-admin: 'true', rbac.authorization.k8s.io/aggregate-to-edit: 'true',
      rbac.authorization.k8s.io/aggregate-to-view: 'true'}
    name: katazuke-gameday-view
- kind: ClusterRole
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke, rbac.authorization.k8s.io/aggregate-to-admin: 'true', rbac.authorization.k8s.io/aggregate-to-edit: 'true'}
    name: katazuke-gameday-edit
- kind: Deployment
  metadata:
    labels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
    name: katazuke-gameday
    namespace: katazuke-system
  spec:
    selector:
      matchLabels: {app.kubernetes.io/component: gameday, app.kubernetes.io/name: katazuke}
- kind: CustomResourceDefinition
  metadata: {name: mysqlbackups.mysql.katazuke.dev}
- kind: CustomResourceDefinition
  metadata: {name: mysqldatabases.mysql.katazuke.dev}
- kind: CustomResourceDefinition
  metadata: {name: mysqlusers.mysql.katazuke.dev}
- kind: ValidatingAdmissionPolicy
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-mysql-settings
- kind: ValidatingAdmissionPolicyBinding
  metadata:
    labels: {app.kubernetes.io/component: operator, app.kubernetes.io/name: katazuke}
    name: katazuke-mysql-settings
- kind: ValidatingAdmissionPolicy
  metadata: {name: katazuke-mysql-resources}
- kind: ValidatingAdmissionPolicyBinding
  metadata: {name: katazuke-mysql-resources}
