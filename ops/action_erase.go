package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/feature/erasure"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/words"
	"github.com/waybill-go/waybill/store"
)

// EraseRequest selects events in one of four ways. A value has to match exactly, including its case. A search leaves out the
// events of other services than the registry's own. If that has none, it refuses matches in several services.
type EraseRequest struct {
	Events        []int64
	DedupeKey     string
	CorrelationID string
	// PayloadKey is a field of the payload, or a path such as "customer.email". In a list, any element can match. Write a
	// number's PayloadValue as JSON does.
	PayloadKey, PayloadValue string
	EventName                string // optional: restricts a search
}

// Erased is the result of [Erase].
type Erased struct {
	Events []int64 // in order, and including failure events
	// Unsearched is how many events a search by payload couldn't check, because their own Keep has already deleted the
	// payload. They still have headers or errors, which you can erase by selecting them in another way.
	Unsearched int
	OfOthers   int // how many matching events a search has left out, because they belong to other services
}

// Erase erases the payloads and headers of events, the errors and answers of their deliveries, and the failure events that
// quote them. Their rows, dedupe keys, correlation ids and targets stay, and you can't retry or replay them afterwards. It
// returns what it has erased, even after an error, and you can repeat it. The log of actions only gets the events' ids.
//
// Erase changes nothing and returns an [InputError] if a selected event is unfinished, has a failed delivery, or hasn't been
// fired yet because it is still an incoming row or the completion event of an open batch. Use [Cancel] for those first.
//
// A search by correlation id or payload reads all events, however old they are, so it can take a while. With the [Set] of a
// dry run, Erase doesn't search again, and only erases the events that the dry run has returned.
//
// Erase can't be part of your transaction, whose snapshot could hide an event or a delivery.
func Erase(ctx context.Context, st store.Store, request EraseRequest, action Action) (erased Erased, err error) {
	defer wrapError(&err, "erase")
	if ctx, err = st.LeaveTx(ctx); err != nil {
		return erased, input.Errorf("a transaction could hide an event or a delivery: %w", err)
	} else if st.InTransaction() {
		return erased, input.Errorf("a transaction could hide an event or a delivery: erase outside of it")
	}
	found, err := request.find(ctx, st, action.Set)
	if erased.Unsearched, erased.OfOthers = found.Unsearched, found.OfOthers; err != nil || action.DryRun {
		return found, err
	}
	// Failure events come first, so that their originals can still be selected if the erasure is interrupted.
	slices.Reverse(found.Events)
	rows := chunks{store: st, row: "event", change: func(ctx context.Context, ids []int64) error {
		done, err := eraseChunk(ctx, st, ids, action)
		if err == nil {
			erased.Events = append(erased.Events, done...)
		}
		return err
	}}
	err = rows.run(ctx, found.Events)
	slices.Sort(erased.Events)
	return erased, err
}

// find returns what there is to erase, unless something is in the way. It follows the set if that is filled, and else fills it.
func (r EraseRequest) find(ctx context.Context, st store.Store, set *Set) (Erased, error) {
	search, err := r.search()
	matches := erasure.Matches{Events: r.Events}
	switch {
	case err != nil:
	case set.filled():
		matches.Events, err = idsWith(set.members, ""), set.check("erase")
	case r.Events == nil:
		matches, err = search.Run(ctx, st)
	}
	if err != nil {
		return Erased{}, err
	}
	survey, err := erasure.Inspect(ctx, st.Tables(), matches.Events)
	if err != nil {
		return Erased{}, err
	}
	for _, id := range r.Events {
		if _, exists := slices.BinarySearch(survey.Found, id); !exists && !set.filled() {
			return Erased{}, input.NotFoundf("event %d doesn't exist, or is in the log of actions: leave it out", id)
		}
	}
	if err := inTheWay(ctx, st, survey, matches); err != nil {
		return Erased{}, err
	}
	if set.filled() && !containsAll(matches.Events, survey.Left) {
		return Erased{}, errNewFailure
	}
	var found Set
	for _, id := range survey.Left {
		found.members = append(found.members, member{id: id})
	}
	set.fill("erase", found)
	return Erased{Events: survey.Left, Unsearched: matches.Unsearched, OfOthers: matches.OfOthers}, nil
}

func (r EraseRequest) search() (erasure.Search, error) {
	searches := slices.DeleteFunc([]erasure.Search{
		{Field: erasure.DedupeKey, Value: r.DedupeKey},
		{Field: erasure.CorrelationID, Value: r.CorrelationID},
		{Field: erasure.Payload, Key: r.PayloadKey, Value: r.PayloadValue},
	}, func(s erasure.Search) bool { return s.Key+s.Value == "" })
	switch {
	case len(r.Events) > 0 && len(searches) == 0 && r.EventName == "":
		return erasure.Search{}, nil
	case r.Events != nil || len(searches) != 1:
		return erasure.Search{}, input.Errorf("select events in exactly one way: by ids, dedupe key, correlation id or payload")
	case (r.PayloadKey == "") != (r.PayloadValue == ""):
		return erasure.Search{}, input.Errorf("a search in payloads needs a key and a value: give both")
	case !utf8.ValidString(searches[0].Value) || strings.ContainsRune(searches[0].Value, 0):
		return erasure.Search{}, input.Errorf("the value isn't valid text: correct it")
	}
	searches[0].Name = r.EventName
	return searches[0], nil
}

var errNewFailure = input.Errorf("one of the failure events isn't part of this erasure, or couldn't be erased: start again")

// eraseChunk checks the events again, because a retry or a replay can have reopened one.
func eraseChunk(ctx context.Context, st store.Store, ids []int64, action Action) (erased []int64, err error) {
	err = action.transact(ctx, st, func(ctx context.Context, in store.Store) (*recorded, error) {
		survey, err := erasure.Lock(ctx, in.Tables(), ids)
		if err == nil {
			err = inTheWay(ctx, in, survey, erasure.Matches{})
		}
		switch erased = survey.Left; {
		case err != nil || len(erased) == 0:
			return nil, err
		case !containsAll(ids, erased):
			return nil, errNewFailure
		}
		return &recorded{Action: "erase", Filter: store.Filter{Events: erased}, Events: int64(len(erased))}, erasure.Erase(ctx, in.Tables(), erased)
	})
	return erased, err
}

func containsAll(all, some []int64) bool {
	all = slices.Sorted(slices.Values(all))
	return !slices.ContainsFunc(some, func(id int64) bool {
		_, found := slices.BinarySearch(all, id)
		return !found
	})
}

// inTheWay returns an error with each kind of unfinished work and its remedy, or nil if there is none.
func inTheWay(ctx context.Context, st store.Store, survey erasure.Survey, matches erasure.Matches) error {
	var reasons []error
	add := func(ids []int64, one, many, remedy, separator string) {
		if len(ids) > 0 {
			list := strings.ReplaceAll(strings.Trim(fmt.Sprint(ids[:min(len(ids), 100)]), "[]"), " ", separator)
			reasons = append(reasons, input.Errorf("%s%s", words.Count(len(ids), one, many), read.Advise(ctx, st, strings.Replace(remedy, "%s`", list+"`", 1))))
		}
	}
	add(survey.Unfinished, "event is", "events are", " unfinished or waiting for a receiver, counting the failure events of your selection: "+
		"wait, or give up that work with `bridge cancel --event %s`", ",")
	add(survey.Failed, "event has", "events have", " a failed delivery, which you couldn't retry afterwards: "+
		"retry it first, or dismiss it with `bridge cancel --status failed --event %s`", ",")
	add(matches.Incoming, "incoming row hasn't", "incoming rows haven't", " been fired yet: wait, or run `bridge incoming delete %s`", " ")
	for _, id := range matches.Batches[:min(len(matches.Batches), 10)] {
		add([]int64{id}, "open batch has", "", " a matching completion event: wait, or run `bridge batches cancel %s`", "")
	}
	return errors.Join(reasons...)
}
