# at: spec.timeZone
# refused: must be an IANA time zone name
apiVersion: mysql.katazuke.dev/v1alpha1
kind: GameDay
metadata: {name: weekly, namespace: default}
spec:
  timeZone: "+09:00"
  run:
    cluster: shop
    drills:
      - {name: restart, scenario: RestartEveryServer}
