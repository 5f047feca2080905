-- One sample of an instance. It selects no column that can hold a literal value, and never reads
-- data_locks, which has a row for every locked record. Empty lines separate the statements.
-- The default schema is performance_schema, by which the sample leaves itself out.

-- INNODB_TRX reports times in the system time zone.
SET SESSION max_execution_time = 2000, lock_wait_timeout = 2, autocommit = 1, sql_mode = '',
  time_zone = 'SYSTEM', sql_big_selects = 1, long_query_time = 3600

-- Counters at the start of the interval. MySQL 8.4 records no digests of prepared statements, so
-- their total stands in for them.
SELECT JSON_ARRAYAGG(JSON_ARRAY(id, count_star, sum_timer_wait, sum_rows_examined)), NOW(6)
INTO @counters, @start FROM (
  SELECT CONCAT_WS(':', digest, schema_name) AS id, count_star, sum_timer_wait, sum_rows_examined
  FROM events_statements_summary_by_digest
  UNION ALL SELECT 'prepared', count_star, sum_timer_wait, sum_rows_examined
  FROM events_statements_summary_global_by_event_name
  WHERE event_name = 'statement/com/Execute' AND @@version LIKE '8.%'
) AS counters

DO SLEEP({seconds})

-- A counter that has decreased was reset.
SELECT JSON_OBJECT('schema', schema_name, 'digest', digest, 'statement', digest_text,
  'calls', calls, 'microseconds', picoseconds DIV 1000000, 'rowsExamined', examined) AS statements
FROM (
  SELECT schema_name, digest, digest_text,
    count_star - IF(count_star >= old.calls, old.calls, 0) AS calls,
    sum_timer_wait - IF(sum_timer_wait >= old.picoseconds, old.picoseconds, 0) AS picoseconds,
    sum_rows_examined - IF(sum_rows_examined >= old.examined, old.examined, 0) AS examined
  FROM (
    SELECT CONCAT_WS(':', digest, schema_name) AS id, schema_name, digest,
      COALESCE(digest_text, '(others: the digest table is full)') AS digest_text,
      count_star, sum_timer_wait, sum_rows_examined
    FROM events_statements_summary_by_digest WHERE last_seen >= @start
    UNION ALL SELECT 'prepared', NULL, NULL, '(all prepared statements)',
      count_star, sum_timer_wait, sum_rows_examined
    FROM events_statements_summary_global_by_event_name
    WHERE event_name = 'statement/com/Execute' AND @@version LIKE '8.%'
  ) AS counters LEFT JOIN (
    SELECT * FROM JSON_TABLE(@counters, '$[*]' COLUMNS (id VARBINARY(330) PATH '$[0]',
      calls BIGINT UNSIGNED PATH '$[1]', picoseconds BIGINT UNSIGNED PATH '$[2]',
      examined BIGINT UNSIGNED PATH '$[3]')) AS parsed LIMIT 1000000
  ) AS old ON old.id = CAST(counters.id AS BINARY)
  WHERE NOT schema_name <=> 'performance_schema'
) AS deltas
-- A statement like the agent's is shown only if it is costly. The agent has no default schema, and
-- names no table or a system table. Its login check uses the application's schema.
WHERE calls > 0 AND NOT (picoseconds < 1e11 AND (digest_text = 'DO ?' OR schema_name IS NULL AND (
  digest_text REGEXP '^(SHOW|SET|DO|KILL) |`(performance_schema|information_schema|mysql)` [.]'
  OR digest_text REGEXP '^SELECT ' AND digest_text NOT REGEXP ' FROM ')))
ORDER BY picoseconds DESC LIMIT 20

-- Sessions that run a statement or can hold a lock, oldest first.
SELECT JSON_OBJECT('id', processlist_id, 'user', processlist_user, 'host', processlist_host,
  'kind', CASE
    WHEN name NOT IN ('thread/sql/one_connection', 'thread/sql/event_worker',
      'thread/mysqlx/worker') THEN 'system'
    WHEN processlist_user IN ('katazuke_agent', 'katazuke_backup')
      OR processlist_user REGEXP '^kz_.*(-[0-9]+([.][0-9]+)?|_[0-9a-f]{12})$'
      OR (processlist_user LIKE 'katazuke%' AND processlist_db = 'performance_schema')
      THEN 'katazuke'
    ELSE 'client' END,
  'command', processlist_command, 'state', processlist_state, 'seconds', processlist_time,
  'transactionSeconds', TIMESTAMPDIFF(SECOND, trx_started, NOW()),
  'statement', COALESCE(digest_text, IF(event_name = 'statement/com/Execute', CONCAT(
    '(prepared statement', COALESCE((
      SELECT CONCAT(' on ', GROUP_CONCAT(DISTINCT object_schema, '.', object_name))
      FROM metadata_locks WHERE owner_thread_id = threads.thread_id AND object_type = 'TABLE'
    ), ''), ')'), NULL))) AS sessions
FROM threads
LEFT JOIN events_statements_current AS statement
  ON statement.thread_id = threads.thread_id AND nesting_event_level = 0
LEFT JOIN information_schema.innodb_trx ON trx_mysql_thread_id = processlist_id
WHERE processlist_id <> CONNECTION_ID() AND (processlist_command <> 'Sleep' OR trx_id IS NOT NULL
  OR threads.thread_id IN (SELECT owner_thread_id FROM metadata_locks))
ORDER BY COALESCE(trx_started, NOW() - INTERVAL processlist_time SECOND), processlist_id LIMIT 1000

SELECT JSON_OBJECT('id', trx_mysql_thread_id, 'seconds', TIMESTAMPDIFF(SECOND, trx_started, NOW()),
  'rowsLocked', trx_rows_locked, 'rowsModified', trx_rows_modified) AS transactions
FROM information_schema.innodb_trx ORDER BY trx_started, trx_mysql_thread_id LIMIT 20

-- One blocker for each waiter, preferably one that does not wait itself. data_lock_waits is read
-- only while a transaction waits, and only in part: a queue of n sessions has n * n / 2 rows.
WITH trx AS (
  SELECT trx_id, trx_mysql_thread_id AS id, trx_started, trx_state = 'LOCK WAIT' AS is_waiting
  FROM information_schema.innodb_trx LIMIT 100000
), pairs AS (
  SELECT requesting_engine_transaction_id AS waiting, blocking_engine_transaction_id AS blocking
  FROM data_lock_waits WHERE (SELECT MAX(is_waiting) FROM trx) LIMIT 10000
), ranked AS (
  SELECT waiter.id AS waiter, blocker.id AS blocker, waiter.trx_started, ROW_NUMBER() OVER (
    PARTITION BY waiter.trx_id ORDER BY blocker.id IS NULL, blocker.is_waiting, blocker.trx_started
  ) AS position
  FROM trx AS waiter LEFT JOIN pairs ON waiting = waiter.trx_id
  LEFT JOIN trx AS blocker ON blocker.trx_id = blocking WHERE waiter.is_waiting
)
SELECT JSON_OBJECT('waiter', waiter, 'blocker', blocker) AS row_waits
FROM ranked WHERE position = 1 ORDER BY trx_started, waiter LIMIT 1000

-- The locks on objects for which a session waits. The name of a user-level lock is a literal value.
SELECT JSON_OBJECT('id', COALESCE(processlist_id, 0), 'object', object, 'mode', lock_type,
  'status', lock_status, 'objectType', object_type,
  'name', IF(object_type IN ('TABLE', 'SCHEMA', 'FUNCTION', 'PROCEDURE', 'TRIGGER', 'EVENT'),
    CONCAT_WS('.', object_schema, object_name), NULL)) AS metadata_locks
FROM (
  SELECT *, SUM(lock_status = 'PENDING') OVER same_object AS waiters,
    MIN(object_instance_begin) OVER same_object AS object
  FROM metadata_locks WHERE lock_status IN ('GRANTED', 'PENDING')
    AND (SELECT MAX(lock_status = 'PENDING') FROM metadata_locks)
  WINDOW same_object AS (
    PARTITION BY object_type, CAST(object_schema AS BINARY), CAST(object_name AS BINARY))
) AS locks LEFT JOIN threads ON thread_id = owner_thread_id
WHERE waiters > 0
ORDER BY lock_type IN ('SHARED_READ', 'SHARED_WRITE'), lock_status, processlist_time DESC LIMIT 2000

-- Without these, the tables above are empty or stale.
SELECT JSON_QUOTE(name) AS disabled FROM (
  SELECT name FROM setup_consumers WHERE enabled = 'NO' AND name IN ('global_instrumentation',
    'thread_instrumentation', 'events_statements_current', 'statements_digest')
  UNION ALL SELECT name FROM setup_instruments
  WHERE (name = 'wait/lock/metadata/sql/mdl' AND enabled = 'NO')
    OR (name = 'statement/sql/select' AND 'NO' IN (enabled, timed))
  UNION ALL SELECT 'performance_schema_digests_size' WHERE @@performance_schema_digests_size = 0
) AS settings LIMIT 10
