package failure

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/named"
	"github.com/waybill-go/waybill/store"
)

// An onlooker is a receiver that only gets a failure event through a bare "*", such as an audit log. Nobody has written it
// to make up for that failure, so it never counts as having dealt with one. We check that twice: when the failure is
// recorded, and again by the event's deliveries, because the receiver that was meant for it may end up without any.

const everything = "*"

// asksFor reports whether a receiver with these names and patterns gets an event, and isn't an onlooker.
func asksFor(names []string, event string) bool {
	return stored.Includes(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == everything }), event)
}

func eventsOf(r *waybill.Receiver) []string { return append([]string{r.Event}, r.Events...) }

// WhyUnreceived returns "" if a receiver of this service or a subscriber asks for a failure event, and otherwise the
// reason for the delivery's error.
func WhyUnreceived(ctx context.Context, st store.Store, event string) (string, error) {
	reg := st.Info().Registry
	var onlookers []string
	for _, r := range reg.Receivers("") {
		if asksFor(eventsOf(r), event) {
			return "", nil
		}
		if stored.Includes(eventsOf(r), event) {
			onlookers = append(onlookers, r.Key)
		}
	}
	known, err := subscription.Read(ctx, st.Tables())
	if err != nil {
		return "", err
	}
	events := known.EventsByReceiver()
	for _, name := range known.Receivers(event, reg.Service()) {
		if asksFor(events[name], event) {
			return "", nil
		}
		onlookers = append(onlookers, name)
	}
	if len(onlookers) == 0 {
		return event + " has no receiver in this service, and no subscriber", nil
	}
	const text = `%s only went to %s, through "*": if that has dealt with the failure, don't retry it, and add the name to its events`
	return fmt.Sprintf(text, event, slices.Min(onlookers)), nil
}

// Onlookers returns the argument of the conditions IsUndelivered and IsHandled: the receivers that ask for no failure event
// at all. It calls read with its statements, so that a transaction can run them.
func Onlookers(ctx context.Context, db sqldb.Tables, read func(context.Context, ...sqldb.Statement) error) (named.Args, error) {
	var known subscription.Reading
	err := read(ctx, known.Statements(db)...)
	mayAsk := func(name string) bool { return name != everything && !strings.HasPrefix(name, stored.OwnPrefix) }
	onlookers := []string{""} // MySQL has no empty lists
	for receiver, names := range known.Result().EventsByReceiver() {
		if slices.Contains(names, everything) && !slices.ContainsFunc(names, mayAsk) {
			onlookers = append(onlookers, receiver)
		}
	}
	if err != nil {
		err = fmt.Errorf("look for the receivers of all events: %w", err)
	}
	return named.Args{"onlookers": onlookers}, err
}
