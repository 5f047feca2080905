accept-inexact-restore: mysql.katazuke.dev/accept-inexact-restore
do-not-disrupt: karpenter.sh/do-not-disrupt
do-not-disrupt-by-default: mysql.katazuke.dev/do-not-disrupt-by-default
min-available-after-hold: mysql.katazuke.dev/min-available-after-hold
target-hash: mysql.katazuke.dev/target-hash
