generated-password-key: password
recovery-job: shop-recover-e0d00f9eae9e
scratch-pvc: shop-scratch-1
secret-backup-tls: shop-backup-tls
secret-connection: reports-connection
secret-generated-password: reports-generated-password
secret-proxy-tls: shop-proxy-tls
shard-lease: katazuke-operator-a
