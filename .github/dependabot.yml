version: 2

updates:
  - package-ecosystem: cargo
    directory: /
    schedule: {interval: weekly}
    groups:
      # Each release of kube needs a particular release of k8s-openapi.
      kube:
        patterns: [kube, "kube-*", k8s-openapi]
      patches:
        update-types: [patch]

  # Merge these two together: the Containerfile's Rust image must match the toolchain.
  - package-ecosystem: rust-toolchain
    directory: /
    schedule: {interval: monthly}
  - package-ecosystem: docker
    directory: /images
    schedule: {interval: monthly}

  - package-ecosystem: github-actions
    directory: /
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}

  # Only the tests and the demo use the remaining dependencies.
  - package-ecosystem: gomod
    directories: [/hack/argo-sync, /hack/local-cluster]
    schedule: {interval: monthly}
    # Update these by hand, together with their replace directives.
    ignore:
      - dependency-name: "k8s.io/*"
    groups:
      go-kubernetes: {patterns: ["*"]}
  - package-ecosystem: gomod
    directories: [/hack/flux-apply, /hack/gcs-emulator, /testing/e2e/clients/go]
    schedule: {interval: monthly}
    groups:
      go: {patterns: ["*"]}
  - package-ecosystem: maven
    directory: /testing/e2e/clients/java
    schedule: {interval: monthly}
    groups:
      java: {patterns: ["*"]}
  - package-ecosystem: npm
    directory: /testing/e2e/clients/node
    schedule: {interval: monthly}
    groups:
      node: {patterns: ["*"]}
  - package-ecosystem: pip
    directory: /testing/e2e/clients
    schedule: {interval: monthly}
    groups:
      python: {patterns: ["*"]}
