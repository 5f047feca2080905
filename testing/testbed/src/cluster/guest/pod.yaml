# Appends to a file on its volume five times a second, and allocates 64 MiB on request.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ticker}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 300Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: ticker}
spec:
  tolerations: [{operator: Exists}]
  securityContext: {runAsUser: 999, runAsGroup: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: ticker
    image: IMAGE
    imagePullPolicy: Never
    resources: {limits: {memory: 128Mi}}
    command: [sh, -ec]
    args:
    - |
      while sleep 0.2; do
        echo >> /data/ticks
        if [ -e /data/allocate ]; then
          rm /data/allocate
          dd if=/dev/zero of=/dev/null bs=64M count=1
        fi
      done
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: ticker}}]
