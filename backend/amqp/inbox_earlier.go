package amqp

import (
	"bytes"
	"context"
	"strings"
	"unicode/utf8"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// A consumer that a team has written itself usually fires each message with its plain MessageId as the dedupe key. When
// an Inbox replaces it, copies of those messages can still arrive, so the Inbox looks for such events too.

var byDedupeKeySQL = map[*sqldb.Dialect]string{
	sqldb.Postgres: `SELECT id, dedupe_key FROM waybill.event WHERE dedupe_key = ANY(@keys::text[])`,
	sqldb.MySQL:    `SELECT id, dedupe_key FROM waybill_event FORCE INDEX (by_dedupe_key) WHERE dedupe_key IN (@keys)`,
	sqldb.SQLite: `
SELECT e.id, e.dedupe_key FROM json_each(@keys) AS k CROSS JOIN waybill_event AS e ON e.dedupe_key = k.value`,
}

// eventsByMessageID returns the events whose dedupe key is the MessageId of one of the messages.
func eventsByMessageID(ctx context.Context, st store.Store, messages []*inboxMessage) (map[string]*waybill.Event, error) {
	var keys []string
	for _, m := range messages {
		if m.MessageId != "" && utf8.ValidString(m.MessageId) && !strings.ContainsRune(m.MessageId, 0) {
			keys = append(keys, m.MessageId)
		}
	}
	db := port.Of(st).Tables()
	if db == nil || len(keys) == 0 {
		return nil, nil
	}
	keyOf := map[int64]string{}
	read := func(r scan.Row, id *int64) error {
		var key string
		err := r.Scan(id, &key)
		keyOf[*id] = key
		return err
	}
	ids, err := sqldb.Find(ctx, db, "look for stored messages", read, byDedupeKeySQL[db.Dialect()], named.Args{"keys": keys})
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	events, err := st.Events(ctx, store.EventFilter{IDs: ids, Limit: len(ids)})
	found := map[string]*waybill.Event{}
	for _, event := range events {
		found[keyOf[event.ID]] = event
	}
	return found, err
}

// isStoredAs reports whether an event, which can be nil, was made from m. Its key is no proof, because ids can collide.
func (m *inboxMessage) isStoredAs(ctx context.Context, st store.Store, event *waybill.Event) bool {
	if event == nil {
		return false
	}
	plan, err := st.Info().Registry.Plan(waybill.Suppress(ctx, "only the name and payload are needed"), m.envelope)
	if err != nil || plan.Event.Name != event.Name {
		return false
	}
	return bytes.Equal(event.Payload, m.Body) || bytes.Equal(event.Payload, plan.Event.Payload)
}
