{{- /* Each shard is a copy of the operator's Deployment with its own Lease. */}}
{{- $label := "mysql.katazuke.dev/shard" }}
{{- $names := list }}
{{- range $shard := .Values.operator.shards }}
{{- $name := printf "katazuke-operator-%s" $shard }}
{{- $names = append $names $name }}
{{- $deployment := include "katazuke.deployment" (list $ "katazuke-operator" $.Values.operator) | fromYaml }}
{{- $_ := set $deployment.metadata "name" $name }}
{{- $_ = set $deployment.spec.selector.matchLabels $label $shard }}
{{- $_ = set $deployment.spec.template.metadata.labels $label $shard }}
{{- $container := first $deployment.spec.template.spec.containers }}
{{- $_ = set $container "env" (append $container.env (dict "name" "KATAZUKE_SHARD" "value" $shard)) }}
---
{{ toYaml $deployment }}
{{- end }}
{{- if $names }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: katazuke-operator-shards
  namespace: {{ toJson .Release.Namespace }}
  labels: {app.kubernetes.io/name: katazuke, app.kubernetes.io/component: operator}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: {{ toJson $names }}
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: katazuke-operator-shards
  namespace: {{ toJson .Release.Namespace }}
  labels: {app.kubernetes.io/name: katazuke, app.kubernetes.io/component: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: katazuke-operator-shards}
subjects:
  - {kind: ServiceAccount, name: katazuke-operator, namespace: {{ toJson .Release.Namespace }}}
{{- end }}
