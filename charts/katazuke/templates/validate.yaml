{{- if and .Values.gameDays.enabled .Values.watchNamespace }}
{{- fail "gameDays.enabled cannot be combined with watchNamespace, because the game day controller needs a ClusterRole. Unset one of them." }}
{{- end }}
