package owners

import (
	"github.com/waybill-go/waybill/internal/base/stored"
)

var postgres = statements{
	revision: `SELECT revision::bigint FROM waybill.subscription WHERE receiver = '` + stored.DeclarationsRow + `'`,
	keyUses: `
SELECT dedupe_key, id, COALESCE(service, ''), name FROM waybill.event WHERE dedupe_key = ANY(@keys::text[])`,
	revise: `
INSERT INTO waybill.subscription (receiver, revision, lane, events, since, served_at, ended)
VALUES ('` + stored.DeclarationsRow + `', @revision::bigint, '', '{}', now(), now(), true)
    ON CONFLICT (receiver) DO UPDATE SET revision = excluded.revision`,
}
