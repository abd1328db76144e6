-- Fires an event for each new order, so the programs that write orders need no change.
--
--     psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -f trigger.sql

CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, email text NOT NULL);

-- The function has the rights of its owner, so those programs need no grant, and can fire no other event.
-- The fixed search path keeps them from replacing a function that it calls.
CREATE FUNCTION fire_order_placed() RETURNS trigger LANGUAGE plpgsql
SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO waybill.incoming (name, payload) VALUES ('order.placed', to_json(NEW));
    RETURN NULL;
END $$;

-- Otherwise any role could put the function on a table of its own, and so fire any payload.
REVOKE EXECUTE ON FUNCTION fire_order_placed() FROM PUBLIC;

CREATE TRIGGER order_placed AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION fire_order_placed();
