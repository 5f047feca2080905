lock-file: lock
agent-account: katazuke_agent@localhost
admin-user: katazuke_admin
replication-users: [kz_shop-1.2, kz_a-cluster-with-a_fea43b98de70]
incarnation-after-losses: boot:token+2
