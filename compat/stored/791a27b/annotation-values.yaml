mysql.katazuke.dev/kept-because: it was replaced by generation 3
mysql.katazuke.dev/switchover: m1 to=shop-2
mysql.katazuke.dev/accept-loss: epoch=2 instance=shop-1 gtids=3e11fa47-71ca-11e1-9e33-c80aa9429562:1-10
mysql.katazuke.dev/choose: epoch=2 instance=shop-1 gtids=3e11fa47-71ca-11e1-9e33-c80aa9429562:1-10
mysql.katazuke.dev/discard: instance=shop-0 uuid=3e11fa47-71ca-11e1-9e33-c80aa9429562 gtids=3e11fa47-71ca-11e1-9e33-c80aa9429562:12-13
mysql.katazuke.dev/rebuild: instance=shop-0 volume=6f2f4f6a-9a53-4c7e-9c3f-0d7f5c1a2b3c
mysql.katazuke.dev/adopt: version=8 primary=shop-0 uuid=3e11fa47-71ca-11e1-9e33-c80aa9429562
