package mysql_test

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// useSecret passes a text through each kind of value that comes from users.
func (s *shop) useSecret(secret string) {
	s.Helper()
	event := waybill.Event{
		Name: "order", Payload: fmt.Appendf(nil, `{"Unique": %[1]q, "Second": %[1]q}`, secret),
		Headers: map[string]string{"token": secret}, CorrelationID: secret,
	}
	tx := s.begin()
	id := s.fire(tx, waybill.Envelope{Event: event, DedupeKey: secret})
	_, err := s.tryFire(tx, waybill.Envelope{Event: event, DedupeKey: secret})
	s.equal("a duplicate", errors.Is(err, waybill.ErrDuplicate), true)
	_, err = batch.Start(s.ctx, s.store, waybill.FromSQL(tx), order{Unique: secret}, []int64{id}, batch.Options{Name: secret})
	s.must(errors.Join(err, tx.Commit()))

	for _, status := range []waybill.Status{waybill.Failed, waybill.Pending} {
		_, err = s.store.Ack(s.ctx, []store.Ack{{Message: s.take(s.claim(1))[0], Status: status, Error: secret, Answer: secret}})
		s.must(err)
		_, _, err = ops.Retry(s.ctx, s.store, store.Filter{Events: []int64{id}, Error: secret}, ops.Action{By: secret, Reason: secret})
		s.must(err)
	}
	_, err = s.store.Release(s.ctx, store.ReleaseRequest{Claims: s.claim(1), Reason: secret})
	s.must(err)
	_, err = s.store.FindEvents(s.ctx, store.Search{Path: []string{"Unique"}, Value: secret})
	s.must(err)
	_, err = s.store.Deliveries(s.ctx, store.Filter{Target: secret})
	s.must(err)
	tx = s.begin()
	cancelled, err := s.cancel(tx, store.Filter{Events: []int64{id}})
	s.must(errors.Join(err, tx.Commit()))
	s.equal("cancelled", cancelled, 1)
}

// disguises returns the forms in which a statement could have a text, wherever that begins in a longer value.
func disguises(text string) []string {
	forms := []string{text, hex.EncodeToString([]byte(text))}
	for start := range 3 {
		forms = append(forms, base64.StdEncoding.EncodeToString([]byte(text[start:start+12])))
	}
	return forms
}

func TestUsersDataIsNotInTheTextOfStatements(t *testing.T) {
	t.Parallel()
	for option, want := range map[string]bool{"interpolateParams=false": false, "interpolateParams=true": true} {
		inShop(t, option, func(s *shop) {
			const secret = "token-0123456789abcdef"
			w := s.watch(option)
			s.useSecret(secret)
			has := func(text string) bool {
				return slices.ContainsFunc(disguises(secret), func(form string) bool { return strings.Contains(text, form) })
			}
			found := slices.DeleteFunc(w.get().texts, func(text string) bool { return !has(text) })
			s.equal(fmt.Sprintf("statements have the secret: %.500q", found), len(found) > 0, want)
		})
	}
}

// A proxy keeps each text that has been prepared, and resets a connection that has too many.
func TestPreparedTextsDoNotDependOnValues(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := s.watch()
		var known []string
		for round, events := range [][]any{
			{order{}, order{}},
			{order{Later: time.Hour}, waybill.Event{Name: "order", Payload: []byte("{}"), Headers: map[string]string{"a": "b"}}},
			{waybill.Event{Name: "order", Payload: []byte("{}"), OccurredAt: time.Now()}, order{Later: time.Minute}},
		} {
			s.useSecret(fmt.Sprint("token-", round))
			tx := s.begin()
			_, err := s.store.WithTx(waybill.FromSQL(tx)).FireAll(s.ctx, events...)
			s.fire(tx, waybill.Event{Name: "order", Payload: fmt.Appendf(nil, "%q", strings.Repeat("large", 100_000))})
			s.must(errors.Join(err, tx.Rollback()))
			s.must(s.store.Heartbeat(s.ctx, store.Process{ID: "worker", Kind: "worker", Running: round}))
			time.Sleep(time.Second)
			if round == 0 {
				w.set(func() { known = slices.Clone(w.prepared) })
			}
		}
		w.set(func() {
			for _, text := range w.prepared {
				if !slices.Contains(known, text) {
					s.Errorf("a later call has prepared a new text: %s", text)
				}
			}
		})
	})
}

func TestAFilterCanHaveMoreIDsThanAStatementHasParameters(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		ids := slices.Repeat(s.fireNow(1, plain), 1<<16)
		found, err := s.store.Deliveries(s.ctx, store.Filter{Events: ids, Target: "customer", Status: waybill.Pending})
		s.must(err)
		s.equal("deliveries", len(found), 1)
	})
}

func TestRoundTrips(t *testing.T) {
	t.Parallel()
	type plainEvent struct{}
	for option, want := range map[string]map[string]int{
		"interpolateParams=false": {"fire": 3, "new dedupe key": 6, "claim": 3, "take": 3, "ack": 2, "cancel": 20},
		"interpolateParams=true":  {"fire": 2, "new dedupe key": 5, "claim": 3, "take": 3, "ack": 2, "cancel": 19},
	} {
		inShop(t, option, func(s *shop) {
			w, reg := &wire{}, waybill.NewRegistry("shop")
			waybill.Declare[plainEvent](reg, "order")
			waybill.On(reg, "mail", func(context.Context, plainEvent) error { return nil })
			s.watchStore(w, reg, mysql.Options{}, option)
			s.watchPool(w, option)
			var got map[string]int
			count := func(call string, f func()) {
				before := w.get()
				f()
				got[call] = w.get().trips - before.trips
			}
			for round := range 2 { // the first opens connections, and reads the subscriptions and rules
				got = map[string]int{}
				tx := s.begin()
				var id int64
				count("fire", func() { id = s.fire(tx, plainEvent{}) })
				count("new dedupe key", func() { s.fire(tx, waybill.Envelope{Event: plainEvent{}, DedupeKey: fmt.Sprint(round)}) })
				count("new dedupe key", func() { s.fire(tx, waybill.Envelope{Event: plainEvent{}, DedupeKey: fmt.Sprint(round, "b")}) })
				s.must(tx.Commit())
				tx = s.begin()
				count("cancel", func() {
					cancelled, err := s.cancel(tx, store.Filter{Events: []int64{id}})
					s.must(err)
					s.equal("cancelled", cancelled, 1)
				})
				s.must(tx.Commit())
				var claims []waybill.Message
				count("claim", func() { claims = s.claim(10) })
				count("take", func() { claims = s.take(claims) })
				count("ack", func() { s.ack(claims, waybill.Succeeded) })
			}
			if !isMariaDB(s.T, s.pool) { // Fire checks that the transaction is still open
				got["fire"] -= 2
				got["new dedupe key"] -= 2
			}
			s.equal("round trips", got, want)
		})
	}
}

func TestAPruneReadsTheHistoryOfManyEventsTogether(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := s.watch()
		s.fireNow(200, plain)
		s.ack(s.take(s.claim(1000)), waybill.Succeeded)
		time.Sleep(time.Minute)
		before := len(w.texts)
		pruned, err := s.store.Prune(s.ctx, store.PruneRequest{Keep: time.Second})
		s.must(err)
		s.equal("pruned events", pruned.Events, int64(200))
		if reads := strings.Count(strings.Join(w.texts[before:], ""), "max(ended_at)"); reads == 0 || reads > 10 {
			s.Errorf("it has read the history with %d statements", reads)
		}
	})
}

func TestANewTaskTakesNoLockForItsID(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		name := stored.AsynqOutbox("mail")
		s.store.Info().Registry.Add(waybill.Receiver{
			Key: name, Event: name, Run: func(context.Context, *waybill.Delivery) error { return nil },
			Targets: func(context.Context, *waybill.Event) ([]waybill.Target, error) {
				return []waybill.Target{{Name: "receipt", UniqueKeys: []string{"id"}}}, nil
			},
		})
		label := stored.OrderedLabel("019b6f2a-1c00-7abc-8def-0123456789ab")
		s.fireNow(1, func(int) any {
			return waybill.Envelope{Event: waybill.Event{Name: name, Payload: []byte("{}")}, DedupeKey: label}
		})
		s.equal("deliveries with the key", s.count(`waybill_delivery WHERE unique_key_1 = 'id'`), 1)
		s.equal("rows for locks", s.count(`waybill_key`), 0)
	})
}

func TestCancelsInTransactionsReuseTheirSavepoints(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := s.watch()
		for _, id := range s.fireNow(5, plain) {
			tx := s.begin()
			_, err := s.cancel(tx, store.Filter{Events: []int64{id}})
			s.must(errors.Join(err, tx.Commit()))
		}
		names := slices.DeleteFunc(w.get().texts, func(text string) bool { return !strings.HasPrefix(text, "SAVEPOINT") })
		s.equal("savepoints", slices.Compact(slices.Sorted(slices.Values(names))), []string{"SAVEPOINT waybill_1", "SAVEPOINT waybill_2"})
	})
}

// ProxySQL answers some questions about the session itself, and takes a statement that begins with SET for a setting.
func TestTheProgramsPoolCanBeBehindAProxy(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := &wire{replace: [2]string{"SELECT CONNECTION_ID()", "SELECT 999999999999999"}}
		s.watchPool(w)
		tx, reminder := s.begin(), order{Unique: "reminder"}
		cancelled, err := s.cancel(tx, store.Filter{Events: []int64{s.fire(tx, reminder)}})
		s.must(err)
		s.equal("cancelled", cancelled, 1)
		_, err = batch.Start(s.ctx, s.store, waybill.FromSQL(tx), order{}, []int64{s.fire(tx, reminder)})
		s.must(errors.Join(err, tx.Commit()))
		s.equal("owed", s.count(`waybill_delivery`), 1)
		for _, text := range w.get().texts {
			text = strings.TrimSpace(text)
			s.equal("the proxy intercepts "+text, strings.HasPrefix(text, "SET") || strings.HasPrefix(text, "SELECT LAST_INSERT_ID()"), false)
		}
	})
}

func TestAServerThatOnlyResemblesMySQLIsRefused(t *testing.T) {
	t.Parallel()
	for name, replace := range map[string][2]string{
		"no uncommitted reads":     {"READ UNCOMMITTED", "READ   COMMITTED"},
		"reads go to a replica":    {"_key WHERE digest = ", "_key WHERE !1 AND 1="},
		"unknown session settings": {"completion_type", "completion_kind"},
	} {
		inShop(t, name, func(s *shop) {
			w := &wire{replace: replace}
			_, err := mysql.Open(s.ctx, services.MySQLDSN(s.T, s.url), shopReceivers(), mysql.Options{Configure: w.configure(s.T)})
			wantError(s.T, err, "connect the store directly to a MySQL or MariaDB primary")
			s.equal("rows that the check has left", s.count(`waybill_key`), 0)
		})
	}
}
