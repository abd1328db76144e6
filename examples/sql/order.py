"""Places an order in SQLite and fires its event, in one transaction.

    python3 order.py shop.db ada@example.com

In production, check that sqlite3.sqlite_version is a safe one: see docs/sqlite.md.
"""

import json
import sqlite3
import sys

path, email = sys.argv[1:]
db = sqlite3.connect(path, timeout=30)  # waits for other writers
db.execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, email TEXT NOT NULL)")

with db:  # commits, or rolls back after an exception
    order = db.execute("INSERT INTO orders (email) VALUES (?)", [email])
    payload = json.dumps({"id": order.lastrowid, "email": email})
    db.execute("INSERT INTO waybill_incoming (name, payload) VALUES ('order.placed', ?)", [payload])

db.close()
