-- A server without Katazuke's restrictions. Database `broken` cannot be imported.
SET GLOBAL log_bin_trust_function_creators = 1;
SET restrict_fk_on_non_standard_key = 0, sql_mode = '';
CREATE USER 'o`ld'@'10.%', reporter;
GRANT ALL ON *.* TO 'o`ld'@'10.%', reporter;
CREATE DATABASE legacy CHARACTER SET latin1;
USE legacy;
CREATE TABLE notes (
  id int AUTO_INCREMENT PRIMARY KEY, body text CHARACTER SET utf8mb4, raw longblob,
  engine char(20) DEFAULT 'ENGINE=MyISAM', day date DEFAULT '0000-00-00', FULLTEXT (body)
) ENGINE=MyISAM COMMENT ') ENGINE=MyISAM;';
INSERT INTO notes (body, raw) VALUES
  (';\n) ENGINE=MyISAM /*!50013 DEFINER=`root`@`localhost` */ 片付け😀\\', X'000D0A1A275C22FFE05CE227'),
  ('\';\r\nDELIMITER ;;\nUSE `mysql`;\nSET @@SESSION.SQL_LOG_BIN= 0; -- #', REPEAT(RANDOM_BYTES(1024), 2048));
UPDATE notes SET id = 0 WHERE id = 1;
CREATE TABLE `odd;``'name\` (id int PRIMARY KEY) ENGINE=MyISAM ROW_FORMAT=FIXED;
INSERT INTO `odd;``'name\` VALUES (1);
CREATE TABLE log (id int NOT NULL) ENGINE=CSV;
CREATE TABLE cache (id int PRIMARY KEY) ENGINE=MEMORY;
CREATE TABLE places (id int PRIMARY KEY, at point NOT NULL, SPATIAL KEY (at)) ENGINE=MyISAM;
CREATE TABLE parent (id int PRIMARY KEY, code int, KEY (code)) ROW_FORMAT=COMPRESSED KEY_BLOCK_SIZE=8;
CREATE TABLE child (
  id int PRIMARY KEY CHECK (id > 0), code int, doc json, twice int AS (id * 2), KEY ((id + 1)),
  KEY tags ((CAST(doc->'$.tags' AS UNSIGNED ARRAY))), FOREIGN KEY (code) REFERENCES parent (code)
) TABLESPACE innodb_system;
CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (9));
INSERT INTO parts VALUES (1);
ANALYZE TABLE parent UPDATE HISTOGRAM ON code;
CREATE VIEW recent AS SELECT n.id FROM notes n;
CREATE DEFINER=reporter VIEW summary AS SELECT COUNT(*) FROM notes;
CREATE DEFINER='o`ld'@'10.%' TRIGGER audit AFTER INSERT ON parent FOR EACH ROW INSERT INTO log VALUES (NEW.id);
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM log;
DELIMITER //
CREATE PROCEDURE greet() BEGIN
  -- it's a comment;;
  SELECT 'DEFINER=`root`@`localhost`;;'; /* " */
END//
DELIMITER ;
SET sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI_QUOTES';
CREATE FUNCTION slash() RETURNS text DETERMINISTIC RETURN '\';
SET sql_mode = '';
ALTER DATABASE legacy CHARACTER SET utf8mb4;

CREATE DATABASE broken CHARACTER SET utf8mb4;
USE broken;
CREATE TABLE a_fine (id int PRIMARY KEY);
CREATE TABLE counters (a int, b int AUTO_INCREMENT, PRIMARY KEY (a, b)) ENGINE=MyISAM;
CREATE TABLE long_key (a varchar(240), UNIQUE (a)) ENGINE=MyISAM ROW_FORMAT=COMPACT;
CREATE TABLE merged (id int) ENGINE=MRG_MYISAM;
CREATE VIEW outside AS SELECT id FROM legacy.notes;
