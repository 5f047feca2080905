SET NAMES utf8mb4, SESSION max_execution_time = 4000, autocommit = 1, sql_mode = '',
  sql_big_selects = 1, long_query_time = 3600;

-- super_read_only waits for the global lock of a writing statement, DDL or LOCK TABLES. The agent
-- refuses a switchover if such a statement continues for 2.5 s.
SELECT JSON_ARRAYAGG(CONCAT(owner_thread_id, ':', owner_event_id)) INTO @holders
FROM metadata_locks
WHERE object_type = 'GLOBAL' AND lock_type = 'INTENTION_EXCLUSIVE' AND lock_status = 'GRANTED';

DO SLEEP(IF(@holders IS NULL, 1, 2.5));

SELECT JSON_OBJECT('blocker', JSON_OBJECT('id', processlist_id,
  'user', COALESCE(processlist_user, 'the server'), 'seconds', GREATEST(MAX(processlist_time), 0)))
FROM metadata_locks STRAIGHT_JOIN threads ON thread_id = owner_thread_id
WHERE object_type = 'GLOBAL' AND lock_type = 'INTENTION_EXCLUSIVE' AND lock_status = 'GRANTED'
  AND JSON_CONTAINS(@holders, JSON_QUOTE(CONCAT(owner_thread_id, ':', owner_event_id)))
  AND processlist_id IS NOT NULL AND name NOT LIKE 'thread/sql/replica%'
GROUP BY processlist_id, processlist_user ORDER BY MAX(processlist_time) DESC LIMIT 5;

-- A proxy marks its connections with an attribute. The agent's login check looks like an application
-- inside the Pod, so a local session counts only if it has outlasted the pause above.
SELECT JSON_OBJECT('direct',
  JSON_OBJECT('cause', 'direct', 'user', processlist_user, 'sessions', COUNT(*)))
FROM threads
WHERE name = 'thread/sql/one_connection' AND processlist_id <> CONNECTION_ID()
  AND processlist_user NOT IN ('katazuke_agent', 'katazuke_backup')
  AND processlist_user NOT REGEXP '^kz_.*(-[0-9]+([.][0-9]+)?|_[0-9a-f]{12})$'
  AND (processlist_id < CONNECTION_ID() OR processlist_host NOT IN ('127.0.0.1', 'localhost'))
  AND processlist_id NOT IN (
    SELECT /*+ SUBQUERY(MATERIALIZATION) */ processlist_id FROM session_connect_attrs
    WHERE attr_name = 'katazuke_session')
GROUP BY processlist_user LIMIT 100000;

SELECT JSON_OBJECT('disabled', name) FROM (
  SELECT name FROM setup_consumers
  WHERE enabled = 'NO' AND name IN ('global_instrumentation', 'thread_instrumentation')
  UNION ALL SELECT name FROM setup_instruments
  WHERE enabled = 'NO' AND name = 'wait/lock/metadata/sql/mdl'
) AS settings LIMIT 10;
