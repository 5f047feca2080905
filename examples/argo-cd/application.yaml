# An Argo CD Application for a directory with a cluster, its databases and its users. Set repoURL
# and path. See docs/guide/gitops.md, which also explains how to protect the data from pruning.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: shop
  namespace: argocd
spec:
  project: default
  source: {repoURL: "https://git.example.com/fleet.git", path: apps/shop}
  destination: {name: in-cluster, namespace: db}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true]
    # A brief problem late in a rolling restart can fail a sync.
    retry: {limit: 5, backoff: {duration: 30s, factor: 2, maxDuration: 5m}}
