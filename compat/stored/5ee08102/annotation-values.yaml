mysql.katazuke.dev/trust: instance=shop-1 volume=6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c id=1
