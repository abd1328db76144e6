package sqldb_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/engine/batches"
	"github.com/waybill-go/waybill/internal/engine/flow"
	"github.com/waybill-go/waybill/internal/engine/incoming"
	"github.com/waybill-go/waybill/internal/engine/missed"
	"github.com/waybill-go/waybill/internal/engine/subscription"
	"github.com/waybill-go/waybill/internal/flowrows"
	"github.com/waybill-go/waybill/internal/port"
	"github.com/waybill-go/waybill/internal/sqldb"
	"github.com/waybill-go/waybill/internal/taskrows"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/logtest"
	"github.com/waybill-go/waybill/internal/test/sqlitetest"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/sqlite"
)

// thirdStore has the protocol of SQLite, and the tables of a database for which no feature has SQL.
type thirdStore struct {
	store.Store
	port.Driver
}

func (thirdStore) Tables() sqldb.Tables { return thirdTables{} }

// thirdTables panics if a feature runs a statement.
type thirdTables struct{ sqldb.Tables }

var third = &sqldb.Dialect{Name: "ThirdDB"}

func (thirdTables) Dialect() *sqldb.Dialect { return third }

func (thirdTables) Name(table string) string { return table }

func openThird(t *testing.T, declare func(*waybill.Registry)) thirdStore {
	reg := waybill.NewRegistry()
	waybill.Declare[placed](reg, "order.placed")
	declare(reg)
	st := sqlitetest.Memory(t, reg)
	return thirdStore{st, port.Of(st).Driver}
}

type placed struct{}

func nothing(context.Context, placed) error { return nil }

func TestMainJobNeedsNoFeature(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ran := make(chan struct{}, 1)
		st := openThird(t, func(reg *waybill.Registry) {
			waybill.On(reg, "mail", func(context.Context, placed) error { ran <- struct{}{}; return nil })
		})
		logger, log := logtest.New()
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- bridge.Run(ctx, st, local.New(), bridge.Options{Logger: logger}) }()
		if _, err := st.FireAll(ctx, placed{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if report, err := ops.Status(ctx, st, nil); err != nil || len(report.Problems) > 0 || len(ran) != 1 {
			t.Errorf("%d runs, and the status is %+v, %v", len(ran), report, err)
		}
		stop()
		if err := <-ended; err != nil || len(log.Lines("WARN"))+len(log.Lines("ERROR")) > 0 {
			t.Errorf("Run returned %v, and logged %q", err, log.Lines(""))
		}
	})
}

func TestPollsLeaveOutFeaturesWithoutSQL(t *testing.T) {
	reg := waybill.NewRegistry()
	waybill.Declare[placed](reg, "order.placed")
	waybill.On(reg, "mail", nothing, waybill.Options{Subscribe: true})
	db := thirdTables{}
	if n := len(incoming.Poll(db, nil, nil)) + len(missed.Poll(db, nil)) + len(subscription.Poll(db, reg, nil)) + len(batches.Poll(db, nil)); n > 0 {
		t.Errorf("the poll has %d statements", n)
	}
}

func wantRefusal(t *testing.T, feature string, err error) {
	t.Helper()
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "no "+feature+" on ThirdDB") {
		t.Errorf("%s: got %v, want a refusal by name", feature, err)
	}
}

func TestDeclarationsWithoutSQLStopTheStart(t *testing.T) {
	for feature, declare := range map[string]func(*waybill.Registry){
		"order and limits": func(reg *waybill.Registry) {
			waybill.On(reg, "mail", nothing, waybill.Options{Flow: &waybill.Flow{Limit: waybill.Limit{Concurrency: 1}}})
		},
		"subscriptions": func(reg *waybill.Registry) { waybill.On(reg, "mail", nothing, waybill.Options{Subscribe: true}) },
		"schedules": func(reg *waybill.Registry) {
			waybill.On(reg, "mail", nothing)
			waybill.Every(reg, "daily", "@daily", func(time.Time) placed { return placed{} })
		},
	} {
		bubble.Run(t, feature, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			options := bridge.Options{Logger: slog.New(slog.DiscardHandler)}
			wantRefusal(t, feature, bridge.Run(ctx, openThird(t, declare), local.New(), options))
		})
	}
}

func TestCommandsWithoutSQLAreRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, action := t.Context(), ops.Action{By: "test"}
		st := openThird(t, func(reg *waybill.Registry) { waybill.On(reg, "mail", nothing) })

		_, _, err := ops.ListIncoming(ctx, st, ops.IncomingFilter{}, false)
		wantRefusal(t, "rows from SQL", err)
		_, err = incoming.TableOf(st).Delete(ctx, incoming.Filter{})
		wantRefusal(t, "rows from SQL", err)
		_, _, err = subscription.TableOf(st).End(ctx, "mail")
		wantRefusal(t, "subscriptions", err)
		wantRefusal(t, "order and limits", flowrows.TableOf(st).SetLimit(ctx, flow.Setting{Receiver: "mail", Scope: flow.Receiver}))
		_, err = ops.DismissUnmatched(ctx, st, "order.paid", false, action)
		wantRefusal(t, "checks for missed events", err)
		_, err = ops.Schedules(ctx, st)
		wantRefusal(t, "schedules", err)
		_, err = ops.PauseSchedule(ctx, st, "daily", 0, action)
		wantRefusal(t, "schedules", err)
		_, err = batches.TableOf(st).List(ctx, batches.Page{})
		wantRefusal(t, "batches", err)
		_, err = taskrows.NewTable(st.Tables(), st)
		wantRefusal(t, "tasks of the Asynq Outbox", err)
	})
}

func TestAForgottenStatementIsFoundAtOnce(t *testing.T) {
	type statements struct {
		read, write string
		lock        string `sql:"optional"`
	}
	feature := sqldb.Feature[statements]{Name: "notes"}
	feature.Add(sqldb.SQLite, &statements{read: "SELECT", write: "INSERT"})
	defer func() {
		if got := fmt.Sprint(recover()); got != "the SQL of notes for ThirdDB lacks the statement write" {
			t.Error(got)
		}
	}()
	feature.Add(third, &statements{read: "SELECT", lock: "LOCK"})
}

func TestNamespaceMayBeginWithTheDefaultOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		st := sqlitetest.Memory(t, waybill.NewRegistry(), sqlite.Options{Namespace: "waybill_shop"})
		if _, err := flowrows.TableOf(st).WaitingKey(t.Context(), "mail", "rate"); err != nil {
			t.Error(err)
		}
	})
}
