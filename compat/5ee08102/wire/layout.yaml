{encryption-dir: /etc/katazuke/encryption}
