-- Places an order and fires its event, in one transaction.
--
--     mysql --default-character-set=utf8mb4 --init-command="SET @email = 'ada@example.com'" shop < order_mysql.sql

CREATE TABLE IF NOT EXISTS orders (id BIGINT AUTO_INCREMENT PRIMARY KEY, email TEXT NOT NULL) CHARACTER SET utf8mb4;

BEGIN;
INSERT INTO orders (email) VALUES (@email);
INSERT INTO waybill_incoming (name, payload) VALUES ('order.placed', JSON_OBJECT('id', LAST_INSERT_ID(), 'email', @email));
COMMIT;
