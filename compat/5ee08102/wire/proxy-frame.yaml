- stream: 1
  serving: 2
  preparation: {id: 3, stage: Save, spare: {total: 5, by_user: {shop: 4}}}
  mysql_port: 3306
  instances: [192.0.2.1]
