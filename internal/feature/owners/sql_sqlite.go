package owners

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var sqlite = statements{
	revision: `SELECT revision FROM waybill_subscription WHERE receiver = '` + stored.DeclarationsRow + `'`,
	keyUses: `
SELECT dedupe_key, id, COALESCE(service, ''), name FROM waybill_event INDEXED BY waybill_event_dedupe_key
 WHERE dedupe_key IN (SELECT value FROM json_each(@keys))`,
	revise: `
INSERT OR REPLACE INTO waybill_subscription (receiver, revision, lane, events, since, served_at, ended)
VALUES ('` + stored.DeclarationsRow + `', @revision, '', '{}', @now, @now, true)`,
}
