package rows

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// The id of a RabbitMQ message can repeat, so it isn't a dedupe key, and it has no index that each Publish would pay for.
// A search looks for the header in the text that Fire has written. That also finds the messages of earlier releases, and
// unlike the JSON functions, it can't fail because of another event.

// messageIDField can't occur inside the value of a header, where its quotes would be escaped.
const messageIDField = `"` + stored.MessageIDHeader + `":`

func (t OwnIDTables) inHeaders(where *Where, text string) string {
	return fmt.Sprintf(cmp.Or(t.InHeaders, `instr(headers, %s) > 0`), where.Param(text))
}

// hasMessageID returns the condition for the messages with an id. generated is the result of findGeneratedID.
func (t OwnIDTables) hasMessageID(where *Where, id string, generated int64) string {
	value, _ := json.Marshal(id) // cannot fail on text
	published := `name = ` + where.Param(stored.RabbitMQOutbox) +
		` AND (id = ` + where.Param(generated) + ` OR ` + t.inHeaders(where, messageIDField+string(value)) + `)`
	received := t.inHeaders(where, `"`+stored.InboxMessageIDHeader+`":`+string(value))
	// Events that an Inbox stored before release 0.15.0 only have the id as their default correlation id.
	receivedEarlier := `correlation_id = ` + where.Param(id) + ` AND dedupe_key LIKE ` + where.Param(stored.InboxKeyPrefix+"%") +
		` AND NOT COALESCE(` + t.inHeaders(where, `"`+stored.InboxMessageIDHeader+`":`) + `, false)`
	return `(` + published + ` OR ` + received + ` OR ` + receivedEarlier + `)`
}

var version5 = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-5[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$`)

// findGeneratedID returns the event of the message to which the Outbox has given an id, or 0. Such an id is a hash of the
// event's UID and isn't stored, so this calculates it for each searched message.
func (q ownIDQueries) findGeneratedID(ctx context.Context, db sqldb.DB, id string, since *Where) (event int64, err error) {
	if !version5.MatchString(id) {
		return 0, nil
	}
	where := &Where{Args: slices.Clone(since.Args)}
	q.matches = `name = ` + where.Param(stored.RabbitMQOutbox) + ` AND NOT ` + q.inHeaders(where, messageIDField)
	text := `
SELECT id, (SELECT CAST(uid AS ` + cmp.Or(q.TextType, `text`) + `) FROM ` + q.Prefix + `event AS e WHERE e.id = searched.id)
  FROM (` + q.byCorrelation(since) + `) AS searched WHERE kind = 'event'`
	message := waybill.Delivery{Event: &waybill.Event{}, Receiver: stored.RabbitMQOutbox}
	each := func(r scan.Row) error {
		err := r.Scan(&message.Event.ID, &message.Event.UID)
		if message.IdempotencyKey() == id {
			event = message.Event.ID
		}
		return err
	}
	err = db.Read(ctx, sqldb.Statement{Text: text, Args: where.Args, Reset: func() {}, Each: each})
	return event, err
}
