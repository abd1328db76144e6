package failure

import (
	"context"
	"encoding/json"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

// statements are the texts for one database.
type statements struct {
	retention  string // returns the Keep of an event in seconds, and its headers
	unreceived string // returns the fields of Unreceived, without the error
}

var feature = sqldb.Feature[statements]{Name: "failure events"}

// recordedRetention reads what Fire has stored with an event, because an Envelope or another program can have set it.
// A store that a program has written itself has only the declarations.
func recordedRetention(ctx context.Context, st store.Store, event *waybill.Event) (retention, error) {
	db := port.Of(st).Tables()
	texts := feature.SQL(db)
	if texts == nil {
		return declaredRetention(ctx, st.Info().Registry, event.Name), nil
	}
	read := func(r scan.Row, found *retention) error {
		var seconds int64
		var text string
		if err := r.Scan(&seconds, &text); err != nil {
			return err
		}
		var headers map[string]waybill.Deletion
		_ = json.Unmarshal([]byte(text), &headers) // a prune also ignores damaged headers
		*found = retention{time.Duration(seconds) * time.Second, headers[stored.DeleteHeader]}
		return nil
	}
	found, err := sqldb.Find(ctx, db, "read the retention of an event", read, texts.retention, named.Args{"id": event.ID})
	if len(found) == 0 {
		return retention{}, err
	}
	return found[0], nil
}

// Unreceived counts the failed deliveries of one receiver with a failure event that no receiver got. A retry or a
// cancel removes a delivery from the count.
type Unreceived struct {
	Receiver   string
	Deliveries int64
	Since      time.Time
	Newest     int64  // the id of a delivery
	Error      string // of that delivery
}

// FindUnreceived reads all failed deliveries, so call it only if there are some.
func FindUnreceived(ctx context.Context, st store.Store) ([]Unreceived, error) {
	db := port.Of(st).Tables()
	texts := feature.SQL(db)
	if texts == nil {
		return nil, nil
	}
	read := func(r scan.Row, u *Unreceived) error {
		return r.Scan(&u.Receiver, &u.Deliveries, scan.Time(&u.Since), &u.Newest)
	}
	all, err := sqldb.Find(ctx, db.Searching(), "look for failure events that no receiver got", read,
		texts.unreceived, named.Args{"phrase": stored.Unreceived})
	for i, u := range all {
		// The error comes from the store, because the dashboard hides what it quotes of a payload.
		found, err := st.Deliveries(ctx, store.Filter{IDs: []int64{u.Newest}})
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			all[i].Error = found[0].LastError
		}
	}
	return all, err
}
