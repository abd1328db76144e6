package prune_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
)

const day = 24 * time.Hour

var quiet = slog.New(slog.DiscardHandler)

// shared is a database that several services use.
type shared struct {
	*testing.T
	*stores.Database
}

func eachShared(t *testing.T, test func(shared)) {
	t.Parallel()
	stores.Each(t, func(t *testing.T, db *stores.Database) { test(shared{t, db}) }, stores.Options{Shared: true})
}

func (s shared) open(service string, keep time.Duration) store.Store {
	reg := waybill.NewRegistry(service)
	reg.AllowUnmatched("*")
	if service != "" {
		run := func(context.Context, *waybill.Delivery) error { return nil }
		reg.Add(waybill.Receiver{Key: service, Event: "never", Run: run, Options: waybill.Options{Lane: service}})
	}
	s.Keep = keep
	return s.Open(reg)
}

// oneOff has a Keep that its store wasn't opened with, as a command has.
type oneOff struct {
	store.Store
	keep time.Duration
}

func (o oneOff) Info() store.Info {
	info := o.Store.Info()
	info.Keep = o.keep
	return info
}

// start runs a program's relays and its worker until stop is called.
func (s shared) start(st store.Store) (stop func()) {
	return s.run(func(ctx context.Context) error {
		return bridge.Run(ctx, st, local.New(), bridge.Options{Logger: quiet, Poll: 20 * time.Second})
	})
}

func (s shared) run(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			s.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	s.Cleanup(stop)
	time.Sleep(time.Second)
	return stop
}

func (s shared) runAPrune(st store.Store) {
	defer s.start(st)()
	time.Sleep(70 * time.Second)
}

func (s shared) once(st store.Store) { prune.New(st, quiet, prune.Settings{}).Once(s.Context()) }

// fire writes events that have the name of their service and their age in days, as in shop.60.
func (s shared) fire(st store.Store, ages ...int) {
	for _, age := range ages {
		name := fmt.Sprintf("%s.%d", cmp.Or(st.Info().Registry.Service(), "sql"), age)
		if _, err := st.FireAll(s.Context(), waybill.Event{Name: name, Payload: []byte("{}")}); err != nil {
			s.Fatal(err)
		}
		s.Exec(`UPDATE #event SET recorded_at = ` + s.Time(time.Now().Add(-time.Duration(age)*day)) + ` WHERE name = '` + name + `'`)
	}
}

func (s shared) want(what, names string) {
	s.Helper()
	events, err := s.open("", 0).Events(s.Context(), store.EventFilter{})
	var got []string
	for _, event := range events {
		if !strings.HasPrefix(event.Name, "waybill.") {
			got = append(got, event.Name)
		}
	}
	if strings.Join(got, " ") != names || err != nil {
		s.Errorf("%s: the store has %q (%v), want %q", what, got, err, names)
	}
}

func (s shared) prune(st store.Store, keep time.Duration) error {
	_, err := ops.Prune(s.Context(), st, keep, 0, ops.Action{By: "ann"})
	return err
}

func (s shared) wantError(text string, err error) {
	s.Helper()
	if !strings.Contains(fmt.Sprint(err), text) {
		s.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestEachServicesEventsStayAsLongAsItSays(t *testing.T) {
	eachShared(t, func(s shared) {
		shop, mail, codes, nobody := s.open("shop", 365*day), s.open("mail", 0), s.open("codes", 7*day), s.open("", 0)
		s.runAPrune(codes)
		s.runAPrune(mail)
		s.fire(shop, 400)
		s.fire(nobody, 400)
		s.fire(shop, 60)
		s.fire(nobody, 60)
		s.fire(mail, 40, 20)
		s.fire(codes, 10, 5)
		const kept = "shop.60 sql.60 mail.20 codes.5"
		s.runAPrune(mail)
		s.want("after another service's relay", kept)
		s.runAPrune(s.open("shop", 0))
		s.want("after a relay without a Keep", kept)
		for _, st := range []store.Store{nobody, oneOff{nobody, day}, oneOff{s.open("shop", 0), day}} {
			s.once(st)
			s.wantError("<nil>", s.prune(st, 0))
		}
		s.want("after one-off commands", kept)

		s.wantError("shop: 365d", s.prune(nobody, day))
		s.wantError("<nil>", s.prune(mail, day))
		s.want("after a prune with a time", "shop.60 sql.60 codes.5")
	})
}

func TestAShorterTimeWaitsForTheRelaysWithALongerOne(t *testing.T) {
	eachShared(t, func(s shared) {
		longer := s.open("shop", 365*day)
		s.fire(longer, 60, 5)
		stop := s.start(longer)
		s.start(s.open("shop", 7*day))
		time.Sleep(130 * time.Second)
		s.want("during the deploy", "shop.60 shop.5")
		s.wantError("a running relay of shop", prune.Change(s.Context(), longer, "shop", 400*day))
		stop()
		time.Sleep(70 * time.Second)
		s.want("after it", "shop.5")
	})
}

func TestForeverNeedsATimeToPrune(t *testing.T) {
	eachShared(t, func(s shared) {
		shop, nobody := s.open("shop", -1), s.open("", 0)
		s.start(shop)()
		s.fire(shop, 4000)
		if _, err := shop.FireAll(s.Context(), waybill.Envelope{Event: waybill.Event{Name: "code", Payload: []byte("1")}, Delete: waybill.WhenSettled}); err != nil {
			s.Fatal(err)
		}
		s.wantError("kept forever", s.prune(nobody, 0))
		mail := s.open("mail", 0)
		s.runAPrune(mail)
		for _, st := range []store.Store{shop, oneOff{mail, -1}} {
			s.wantError("kept forever", s.prune(st, 0))
		}
		s.fire(mail, 40)
		s.wantError("<nil>", s.prune(nobody, 0)) // it follows each service's time
		s.want("without a time", "shop.4000 code")
		s.wantError("<nil>", s.prune(shop, 90*day))
		s.want("with one", "")
	})
}

func TestARelayThatOnlyRunsOnceHasItsTime(t *testing.T) {
	eachShared(t, func(s shared) {
		shop, codes := s.open("shop", 0), s.open("codes", 0)
		s.fire(codes, 10)
		s.fire(s.open("", 0), 10)
		s.once(oneOff{codes, 7 * day})
		s.fire(shop, 60)
		s.once(oneOff{shop, 365 * day})
		s.runAPrune(s.open("mail", 0))
		s.want("events", "sql.10 shop.60")
	})
}

// The events of release 0.14.0 have no service, and its relays record nothing.
func TestAnUpgradeKeepsALongRetention(t *testing.T) {
	eachShared(t, func(s shared) {
		mail, nobody := s.open("mail", 0), s.open("", 0)
		s.fire(nobody, 200, 60)
		s.fire(mail, 40)
		s.runAPrune(mail)
		s.once(nobody)
		s.want("before the time is recorded", "sql.200 sql.60")
		s.wantError("200 days", s.prune(nobody, 0))

		s.open("shop", 365*day)
		s.runAPrune(mail)
		s.want("afterwards", "sql.200 sql.60")
		s.runAPrune(s.open("shop", 90*day))
		s.want("after it is shortened", "sql.60")
	})
}

func TestAMistakeThatIsStoppedAtOnceDeletesNothing(t *testing.T) {
	eachShared(t, func(s shared) {
		shop := s.open("shop", 0)
		s.fire(shop, 10)
		s.start(shop)
		s.start(s.open("shop", 6*time.Minute))()
		time.Sleep(130 * time.Second)
		s.want("events", "shop.10")
	})
}

func TestARelayThatOnlyRunsOnceIsAsSafeAsAnyOther(t *testing.T) {
	eachShared(t, func(s shared) {
		shop, mail, nobody := s.open("shop", 0), s.open("mail", 0), s.open("", 0)
		s.once(mail)
		s.fire(nobody, 10)
		s.runAPrune(s.open("codes", 7*day))
		s.want("with the default", "sql.10")

		s.once(oneOff{shop, 90 * day})
		s.once(oneOff{shop, 365 * day})
		s.fire(shop, 200)
		s.once(shop)
		s.runAPrune(shop)
		s.wantError("<nil>", s.prune(nobody, 0))
		s.want("with a longer time", "sql.10 shop.200")
	})
}

func TestACommandWithoutAServiceRespectsItsLongerKeep(t *testing.T) {
	eachShared(t, func(s shared) {
		shop := s.open("shop", 0)
		s.runAPrune(shop)
		s.fire(shop, 400, 100)
		s.wantError("<nil>", s.prune(oneOff{s.open("", 0), 365 * day}, 0))
		s.want("events", "shop.100")
	})
}

func TestOnlyARecordOrAnOperatorEndsTheHold(t *testing.T) {
	eachShared(t, func(s shared) {
		mail, nobody := s.open("mail", 0), s.open("", 0)
		s.fire(nobody, 200)
		s.Exec(`UPDATE #event SET keep_seconds = 3600`)
		s.runAPrune(mail)
		s.once(oneOff{mail, 365 * day})
		s.runAPrune(mail)
		s.wantError("200 days", s.prune(mail, 7*day))
		s.want("after a service's commands", "sql.200")
		s.wantError("<nil>", s.prune(nobody, 30*day))
		s.want("after a prune of the whole store", "")
	})
}

func TestAnOperatorCanRecordALongTimeBeforeAnyRelayHasRun(t *testing.T) {
	eachShared(t, func(s shared) {
		nobody := s.open("", 0)
		s.fire(nobody, 400, 200)
		s.wantError("hasn't recorded", prune.Change(s.Context(), nobody, "shop", 7*day))
		s.wantError("<nil>", prune.Change(s.Context(), nobody, "shop", 395*day))
		s.wantError("<nil>", s.prune(nobody, 0))
		s.want("events", "sql.200")
	})
}

func TestAWeeklyPruneIsNoLongRetention(t *testing.T) {
	eachShared(t, func(s shared) {
		s.fire(s.open("", 0), 36)
		s.once(s.open("shop", 0))
		s.want("events", "")
	})
}

func TestARenamedServiceKeepsItsLongerTime(t *testing.T) {
	eachShared(t, func(s shared) {
		s.runAPrune(s.open("shop", 365*day))
		if _, err := ops.HandOver(s.Context(), s.open("", 0), ops.HandOverRequest{From: "shop", To: "store"}, ops.Action{By: "ann"}); err != nil {
			s.Fatal(err)
		}
		renamed := s.open("store", 0)
		s.fire(renamed, 60, 400)
		s.runAPrune(renamed)
		s.want("after the renaming", "store.60")
	})
}
