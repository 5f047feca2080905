-- One object of each kind that mysqldump writes with a DEFINER clause.
CREATE TABLE orders (id INT PRIMARY KEY, note TEXT, receipt BLOB, cents INT);
CREATE TABLE audit (order_id INT PRIMARY KEY);
CREATE TABLE heartbeat (server CHAR(36) PRIMARY KEY);

CREATE FUNCTION with_tax(cents INT) RETURNS INT DETERMINISTIC RETURN cents * 1.1;
CREATE VIEW totals AS SELECT id, with_tax(cents) AS total FROM orders;
CREATE TRIGGER audit_order AFTER INSERT ON orders
  FOR EACH ROW INSERT INTO audit VALUES (NEW.id);
CREATE EVENT beat ON SCHEDULE EVERY 1 SECOND
  DO INSERT IGNORE INTO heartbeat VALUES (@@server_uuid);
CREATE EVENT purge_orders ON SCHEDULE EVERY 1 SECOND DISABLE DO DELETE FROM orders;

DELIMITER //
CREATE PROCEDURE place_order(order_id INT)
BEGIN
  DECLARE price INT DEFAULT 200;
  INSERT INTO orders (id, cents) VALUES (order_id, price);
END//
DELIMITER ;

-- An import must not rewrite data that looks like SQL or is not UTF-8.
INSERT INTO orders VALUES
  (1, '片付け 🧹'';\n ENGINE=MyISAM DEFINER=`a`@`b`', X'00FF275C0D0A80', 100);
