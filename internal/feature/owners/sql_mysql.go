package owners

import (
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
)

// KnownInMySQLFor is how long Fire uses the subscriptions and records that it has read: see store/mysql/fire_subscribers.go.
const KnownInMySQLFor = 100 * time.Millisecond

var mysql = statements{
	knownFor: KnownInMySQLFor,

	revision: `SELECT revision FROM waybill_subscription WHERE receiver = '` + stored.DeclarationsRow + `'`,
	keyUses: `
SELECT dedupe_key, id, COALESCE(service, ''), name FROM waybill_event FORCE INDEX (by_dedupe_key) WHERE dedupe_key IN (@keys)`,
	revise: `
INSERT INTO waybill_subscription (receiver, revision, lane, events, since, served_at, ended)
VALUES ('` + stored.DeclarationsRow + `', @revision, '', '{}', @now, @now, true) ON DUPLICATE KEY UPDATE revision = @revision`,
}
