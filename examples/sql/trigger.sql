-- Fires an event for each new order, so the programs that write orders need no change.
--
--     psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -f trigger.sql

CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, email text NOT NULL);

CREATE FUNCTION fire_order_placed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO waybill.incoming (name, payload) VALUES ('order.placed', to_json(NEW));
    RETURN NULL;
END $$;

CREATE TRIGGER order_placed AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION fire_order_placed();
