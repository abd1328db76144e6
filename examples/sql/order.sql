-- Places an order and fires its event, in one transaction.
--
--     psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -v email=ada@example.com -f order.sql

CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, email text NOT NULL);

BEGIN;
INSERT INTO orders (email) VALUES (:'email') RETURNING id \gset
INSERT INTO waybill.incoming (name, payload) VALUES ('order.placed', json_build_object('id', :id, 'email', :'email'));
COMMIT;
