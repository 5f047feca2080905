- {host: legacy.example.com, port: 3306, user: migration, password: example, tls: VerifyCA, seed: Logical,
  copy_connections: 2, mebibytes_per_second: 3}
