package prune

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// Release 0.14.0 records neither a service nor a Keep. So after an upgrade, the first process to prune may not be the one
// that knows how long the old events have to stay. Two facts show that somebody else does: a relay of that release is
// still running, or the store has events that a prune with the recorded times would have deleted long ago.

// upgradeSlack keeps a late prune from looking like a longer retention.
const upgradeSlack = 24 * time.Hour

// statements are the texts for one database.
type statements struct {
	// oldest returns when the oldest events without a service were last changed, if nothing else has kept them.
	oldest string
}

func statementsFor(prefix string) *statements {
	return &statements{oldest: `
SELECT COALESCE((SELECT max(ended_at) FROM ` + prefix + `history WHERE event_id = e.id), recorded_at)
  FROM (SELECT id, recorded_at, service, keep_seconds FROM ` + prefix + `event ORDER BY id LIMIT 1000) AS e
 WHERE service IS NULL AND keep_seconds IS NULL
   AND NOT EXISTS (SELECT 1 FROM ` + prefix + `delivery WHERE event_id = e.id)
   AND NOT EXISTS (SELECT 1 FROM ` + prefix + `history WHERE event_id = e.id AND outcome = 'failed')
 ORDER BY id LIMIT 10`}
}

var feature = sqldb.NewFeature("prune", statementsFor("waybill."), statementsFor("waybill_"), statementsFor("waybill_"))

// holdForUpgrade reports whether the events that may be of release 0.14.0 have to stay. It sets Held if they will stay until
// an operator does something.
func (p *Plan) holdForUpgrade(ctx context.Context, st store.Store) (bool, error) {
	relays, err := runningRelays(ctx, st)
	if isOld := func(r store.QueueState) bool { return r.Keep == nil }; err != nil || slices.ContainsFunc(relays, isOld) {
		return true, err // that relay prunes them itself
	}
	now, err := st.Now(ctx)
	if err != nil {
		return false, err
	}
	db := st.Tables().Searching()
	oldest, err := sqldb.Find(ctx, db, "read the oldest events", scan.OneTime, feature.SQL(db).oldest)
	if len(oldest) > 0 {
		if age := now.Sub(slices.MinFunc(oldest, time.Time.Compare)); age > p.Request.Keep+upgradeSlack {
			p.Held = fmt.Errorf("the events from before the upgrade were kept for at least %d days, but no service has recorded "+
				"such a time, so they stay: start the relays with their Keep, or delete them with `bridge prune --older-than %s`",
				age/(24*time.Hour), span(p.Request.KeepOf("")))
		}
	}
	p.hasPassed = p.Held == nil && err == nil
	return p.Held != nil, err
}

// endUpgrade makes sure that a later outage of the relays doesn't look like a longer retention.
func (p *Plan) endUpgrade(ctx context.Context, st store.Store) error {
	if !p.hasPassed {
		return nil
	}
	return declared.TableOf(st).Add(ctx, declared.Fact{Kind: checkedUpgrade})
}
