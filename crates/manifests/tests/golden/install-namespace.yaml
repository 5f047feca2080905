apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/component: operator
    app.kubernetes.io/name: katazuke
    mysql.katazuke.dev/protected: 'true'
    pod-security.kubernetes.io/enforce: restricted
  name: katazuke-system
