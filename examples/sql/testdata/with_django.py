# See producer in manual_soak_test.go.
import os, sys
from datetime import datetime, timezone
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.db import models, transaction

if __name__ == "__main__":  # a model needs an installed app, so this file is imported again as one
    url = urlsplit(os.environ["PRODUCER"])
    database = dict(ENGINE="django.db.backends." + url.scheme, NAME=url.path[1:], HOST=url.hostname, PORT=url.port,
                    USER=url.username, PASSWORD=url.password)
    settings.configure(DATABASES={"default": database}, USE_TZ=True, DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
                       INSTALLED_APPS=["shop"])
    os.mkdir("shop")
    os.symlink(os.path.abspath(__file__), "shop/models.py")
    django.setup()
    sys.exit()

BLOCK

with transaction.atomic():
    fire("order.placed", {"id": 1, "note": "ü'\""})
with transaction.atomic():
    fire("order.placed", {"id": 2})
    transaction.set_rollback(True)
with transaction.atomic():
    fire("order.placed", {"id": 3}, datetime.fromtimestamp(int(sys.argv[1]), timezone.utc))
    fire("order.placed", {"id": 4}, datetime.fromisoformat("2090-01-06T10:00+01:00"))
