package transactions_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"
	rabbit "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/declared"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/schedule"
	"github.com/waybill-go/waybill/store"
)

var byAnn = ops.Action{By: "ann", Reason: "test"}

// writes has each call that writes in a transaction. Its function prepares the store, so that the call changes something.
var writes = map[string]func(s *shop) step{
	"Store.Fire": func(s *shop) step {
		return func(ctx context.Context) error { return errOf(s.store.Fire(ctx, waybill.TxFrom(ctx), placed{})) }
	},
	"Store.FireAll": func(s *shop) step { return s.fireAll },
	"Store.Cancel": func(s *shop) step {
		filter := s.pending()
		return func(ctx context.Context) error { _, _, err := s.store.Cancel(ctx, filter); return err }
	},
	"Store.Retry": func(s *shop) step {
		filter := s.cancelled()
		return func(ctx context.Context) error { return errOf(s.store.Retry(ctx, filter)) }
	},
	"Store.Transaction": func(s *shop) step {
		return func(ctx context.Context) error {
			return s.store.Transaction(ctx, "", func(ctx context.Context, _ any, in store.Store) error { return errOf(in.FireAll(ctx, placed{})) })
		}
	},
	"a wrapped store": func(s *shop) step {
		filter := s.pending()
		return func(ctx context.Context) error {
			_, _, err := ops.Cancel(ctx, struct{ store.Store }{s.store}, filter, byAnn)
			return err
		}
	},

	"asynq.Outbox.Enqueue": func(s *shop) step {
		return func(ctx context.Context) error { return errOf(s.tasks.Enqueue(ctx, waybill.TxFrom(ctx), s.task())) }
	},
	"asynq.Outbox.Fire": func(s *shop) step {
		return func(ctx context.Context) error { return errOf(s.tasks.Fire(ctx, waybill.TxFrom(ctx), s.task())) }
	},
	"asynq.Outbox.EnqueueContext": func(s *shop) step {
		return func(ctx context.Context) error { return errOf(s.tasks.EnqueueContext(ctx, s.task())) }
	},
	"asynq.Outbox.TxOptional": func(s *shop) step {
		id := hibiken.TaskID(s.unique())
		return func(ctx context.Context) error { return errOf(s.tasks.TxOptional().EnqueueContext(ctx, s.task(), id)) }
	},
	"asynq.Inspector.DeleteTaskTx": func(s *shop) step {
		info, err := s.tasks.EnqueueNow(s.Context(), s.task())
		s.must(err)
		inspector, err := asynq.NewInspector(s.store, s.redis)
		s.must(err)
		return func(ctx context.Context) error {
			return inspector.DeleteTaskTx(ctx, waybill.TxFrom(ctx), s.queue, info.ID)
		}
	},
	"amqp.Outbox.Publish": func(s *shop) step {
		return func(ctx context.Context) error {
			return s.messages.Publish(ctx, waybill.TxFrom(ctx), "", "mails", false, false, rabbit.Publishing{})
		}
	},
	"amqp.Outbox.PublishWithContext": func(s *shop) step {
		return func(ctx context.Context) error {
			return s.messages.PublishWithContext(ctx, "", "mails", false, false, rabbit.Publishing{})
		}
	},
	"amqp.Outbox.TxOptional": func(s *shop) step {
		return func(ctx context.Context) error {
			return s.messages.TxOptional().PublishWithContext(ctx, "", "mails", false, false, rabbit.Publishing{})
		}
	},

	"batch.Start": func(s *shop) step {
		members := s.pending().Events
		return func(ctx context.Context) error {
			return errOf(batch.Start(ctx, s.store, waybill.TxFrom(ctx), placed{}, members))
		}
	},
	"batch.Add": func(s *shop) step {
		id, members := s.batch(s.pending().Events), s.pending().Events
		return func(ctx context.Context) error { return batch.Add(ctx, s.store, waybill.TxFrom(ctx), id, members...) }
	},
	"batch.AddToCurrent": func(s *shop) step {
		current, members := s.pending(), s.pending().Events
		s.batch(current.Events)
		found, err := s.store.Deliveries(s.Context(), current)
		s.must(err)
		running := &waybill.Delivery{ID: found[0].ID, Receiver: found[0].Receiver, Event: &waybill.Event{ID: current.Events[0]}}
		return func(ctx context.Context) error {
			return batch.AddToCurrent(running.Context(ctx, nil), s.store, waybill.TxFrom(ctx), members...)
		}
	},
	"schedule.Set": func(s *shop) step { return s.setKey(s.unique()) },
	"schedule.Delete": func(s *shop) step {
		key := s.unique()
		s.must(s.inTx(s.Context(), s.setKey(key)))
		return func(ctx context.Context) error {
			return schedule.Delete(ctx, s.store, waybill.TxFrom(ctx), "statement", key)
		}
	},

	"ops.Cancel": func(s *shop) step {
		filter := s.pending()
		return func(ctx context.Context) error { _, _, err := ops.Cancel(ctx, s.store, filter, byAnn); return err }
	},
	"ops.CancelBatch": func(s *shop) step {
		id := s.batch(s.pending().Events)
		return func(ctx context.Context) error { return errOf(ops.CancelBatch(ctx, s.store, id, byAnn)) }
	},
	"ops.Retry": func(s *shop) step {
		filter := s.cancelled()
		return func(ctx context.Context) error { return errOf(retriedOnly(ops.Retry(ctx, s.store, filter, byAnn))) }
	},
	"ops.Replay": func(s *shop) step {
		events := s.undelivered()
		return func(ctx context.Context) error { return errOf(ops.Replay(ctx, s.store, "mail", events, byAnn)) }
	},
	"ops.ReplayAll": func(s *shop) step {
		request := ops.ReplayRequest{Events: s.undelivered()}
		return func(ctx context.Context) error { return errOf(ops.ReplayAll(ctx, s.store, request, byAnn)) }
	},
	"ops.Prune": func(s *shop) step {
		s.old()
		return func(ctx context.Context) error { return errOf(ops.Prune(ctx, s.store, time.Second, 0, byAnn)) }
	},
	"ops.PruneInBatches": func(s *shop) step {
		s.old()
		return func(ctx context.Context) error {
			return errOf(ops.PruneInBatches(ctx, s.store, time.Second, 0, 10, byAnn))
		}
	},
	"ops.Pause": func(s *shop) step {
		s.must(s.resume(s.Context()))
		return s.pause
	},
	"ops.Resume": func(s *shop) step {
		s.must(s.pause(s.Context()))
		return s.resume
	},
	"ops.PauseKey": func(s *shop) step { return s.pauseKey },
	"ops.ResumeKey": func(s *shop) step {
		s.must(s.pauseKey(s.Context()))
		return func(ctx context.Context) error { return errOf(ops.ResumeKey(ctx, s.store, "crm", "acme", byAnn)) }
	},
	"ops.SetLimit": func(s *shop) step {
		s.sequence++
		request := ops.LimitRequest{Receiver: "crm", LimitValues: ops.LimitValues{Concurrency: new(s.sequence)}}
		return func(ctx context.Context) error { return errOf(ops.SetLimit(ctx, s.store, request, byAnn)) }
	},
	"ops.PauseSchedule": func(s *shop) step { return s.pauseSchedule },
	"ops.ResumeSchedule": func(s *shop) step {
		s.must(s.pauseSchedule(s.Context()))
		time.Sleep(time.Second)
		return func(ctx context.Context) error { return errOf(ops.ResumeSchedule(ctx, s.store, "report", byAnn)) }
	},
	"ops.RunSchedule": func(s *shop) step {
		s.pretendToRun()
		return func(ctx context.Context) error { return errOf(ops.RunSchedule(ctx, s.store, "report", byAnn)) }
	},
	"ops.RemoveSchedule": func(s *shop) step {
		name := s.runFormer()
		return func(ctx context.Context) error { return errOf(ops.RemoveSchedule(ctx, s.store, name, byAnn)) }
	},
	"ops.Unsubscribe": func(s *shop) step {
		name := s.runFormer()
		return func(ctx context.Context) error { return errOf(ops.Unsubscribe(ctx, s.store, name, byAnn)) }
	},
	"ops.HandOver": func(s *shop) step {
		request := ops.HandOverRequest{Schedule: s.runFormer(), To: "billing"}
		db := s.store.Tables()
		s.must(owners.Write(context.Background(), db, declared.Fact{Kind: owners.ScheduleKind, Name: "invoices", Service: "billing"}.Set(db)))
		return func(ctx context.Context) error { return errOf(ops.HandOver(ctx, s.store, request, byAnn)) }
	},
	"ops.Dismiss": func(s *shop) step {
		s.fireUnmatched()
		return func(ctx context.Context) error { return errOf(ops.Dismiss(ctx, s.store, "unmatched", "", byAnn)) }
	},
	"ops.Remove": func(s *shop) step {
		name := s.unique()
		s.database.Exec(fmt.Sprintf(`INSERT INTO #declaration VALUES ('receiver', '%s', 'shop', '{"lane":"default"}', %s)`,
			name, s.database.Time(time.Now())))
		return func(ctx context.Context) error { return errOf(ops.Remove(ctx, s.store, name, byAnn)) }
	},
	"ops.DismissUnmatched": func(s *shop) step {
		s.fireUnmatched()
		return func(ctx context.Context) error {
			return errOf(ops.DismissUnmatched(ctx, s.store, "unheard", false, byAnn))
		}
	},
	"ops.RetryIncoming": func(s *shop) step {
		s.failIncoming()
		return func(ctx context.Context) error {
			return errOf(ops.RetryIncoming(ctx, s.store, ops.IncomingFilter{}, byAnn))
		}
	},
	"ops.DeleteIncoming": func(s *shop) step {
		s.failIncoming()
		return func(ctx context.Context) error {
			return errOf(ops.DeleteIncoming(ctx, s.store, ops.IncomingFilter{Failed: true}, byAnn))
		}
	},
}

// commitsAlone has the calls that refuse an open transaction, because they promise a commit.
var commitsAlone = map[string]func(s *shop) step{
	"Store.FireNow": func(s *shop) step { return s.fireNow },
	"asynq.Outbox.EnqueueNow": func(s *shop) step {
		return func(ctx context.Context) error { return errOf(s.tasks.EnqueueNow(ctx, s.task())) }
	},
	"asynq.Outbox.NoTx": func(s *shop) step {
		return func(ctx context.Context) error { return errOf(s.tasks.NoTx().EnqueueContext(ctx, s.task())) }
	},
	"amqp.Outbox.PublishNow": func(s *shop) step {
		return func(ctx context.Context) error {
			return s.messages.PublishNow(ctx, "", "mails", false, false, rabbit.Publishing{})
		}
	},
	"ops.Erase": func(s *shop) step {
		request := ops.EraseRequest{Events: s.undelivered().IDs}
		return func(ctx context.Context) error {
			return errOf(ops.Erase(ctx, s.store, request, byAnn))
		}
	},
	"ops.Attempt": func(s *shop) step {
		found, err := s.store.Deliveries(s.Context(), s.cancelled())
		s.must(err)
		return func(ctx context.Context) error {
			err := errOf(ops.Attempt(ctx, s.store, found[0].ID, waybill.Cancelled, time.Second, byAnn))
			if strings.Contains(fmt.Sprint(err), "within 1s") { // no worker is running
				return nil
			}
			return err
		}
	},
}

// notWrites matches the other calls with a context.
var notWrites = regexp.MustCompile(`^(` + strings.Join([]string{
	// These only read, or look into the context.
	`ops\.(BatchErrors|Batches|Delivery|DueTimes|Errors\w*|Event|Failed\w+|Find\w+|InspectBatch|Lanes|LastSuccesses|Leftovers)`,
	`ops\.(Limits|List\w*|Measure\w*|Oldest|Paused|RelayRuns|Report\.Running|Reported|Running|Schedules|Status|Subscriptions)`,
	`batch\.Failures`, `schedule\.Get`, `\w+\.\w*From`, `\w+\.(\w+\.)?Check`,
	`waybill\.(Except|Registry\.Plan|Suppress|WithCorrelation|WithTx)`,
	// These create tables on connections of their own.
	`(\w+\.)?(Store\.)?(Migrate|Drop|Open|OpenTx)`,
	// These belong to relays, workers and queues, whose work is never part of the program's transaction.
	`\w+\.(\w+\.)?Run`, `asynq\.RunServer`,
	`\w+\.(Backend|Queue)\.\w+`, `relay\.Relay\.Once`, `worker\.Worker\.Deliver`, `waybill\.(Take|Lease\.Keep)`, `Store\.Notify`,
	// Package join tests the wrappers.
	`(postgres|sqltx)\.DB\.\w+`,
}, "|") + `)$`)

// The lists of the API are always current, because `make compat` compares them with the code.
func TestEveryCallWithAContextIsKnown(t *testing.T) {
	t.Parallel()
	lists, _ := filepath.Glob("../compat/testdata/api/*.txt")
	function := regexp.MustCompile(`(?m)^func (?:\(\*?(\w+)\) )?(\w+)\(ctx context\.Context`)
	var all []string
	for _, path := range lists {
		list, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range function.FindAllStringSubmatch(string(list), -1) {
			name := strings.Fields(string(list))[1] + "." + strings.TrimPrefix(found[1]+"."+found[2], ".")
			if found[1] == "Store" {
				name = "Store." + found[2]
			}
			all = append(all, name)
		}
	}
	for _, name := range all {
		if writes[name] == nil && commitsAlone[name] == nil && !notWrites.MatchString(name) {
			t.Errorf("%s takes a context: if it writes, make it use the context's transaction, and add it to this file", name)
		}
	}
	if !slices.Contains(all, "ops.Retry") {
		t.Errorf("the lists of the API have only %q", all)
	}
}

func TestAWriteCommitsWithItsTransactionAndOnlyThen(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		s.run(s.store, 5*time.Second)
		for name, prepare := range writes {
			for source, inTx := range s.sources() {
				write, before := prepare(s), s.contents()
				err := inTx(t.Context(), thenFail(write))
				if driver == "mysql" && strings.HasPrefix(name, "ops.Prune") { // it can't, and says so
					s.wantError("transaction", err)
					continue
				}
				if after := s.contents(); err != errRefused || after != before {
					t.Errorf("%s in %s: %v, and after the rollback:\n%s\nwant:\n%s", name, source, err, after, before)
				}
				if err := inTx(t.Context(), write); err != nil || s.contents() == before {
					t.Errorf("%s in %s: %v, or the commit has changed nothing", name, source, err)
				}
			}
		}
	})
}

func TestAWriteRefusesTheTransactionOfAnotherDatabase(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s, others := newShop(t, driver), []*shop{newShop(t, "sqlite"), newShop(t, "pq")}
		if driver != "mysql" { // there, one transaction covers all databases of a server
			others = append(others, newShop(t, driver), newShop(t, "mysql"))
		}
		s.run(s.store, 5*time.Second)
		for name, prepare := range writes {
			write, before := prepare(s), s.contents()
			for _, other := range others {
				for source, inTx := range other.sources() {
					var refusal error
					s.must(inTx(t.Context(), func(ctx context.Context) error {
						refusal = write(ctx)
						return other.exec(ctx, `DELETE FROM orders`) // the question has left the transaction usable
					}))
					if !strings.Contains(fmt.Sprint(refusal), "another database") {
						t.Errorf("%s in %s of %s: %v", name, source, other.driver, refusal)
					}
				}
			}
			if s.contents() != before {
				t.Errorf("%s has written something", name)
			}
		}
		for _, other := range others {
			if n := other.database.Count("event"); n > 0 {
				t.Errorf("the database with %s has got %d events", other.driver, n)
			}
		}
	})
}

func TestACallThatCommitsAloneRefusesAnOpenTransaction(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		s := newShop(t, driver)
		for name, prepare := range commitsAlone {
			for source, inTx := range s.sources() {
				call, before := prepare(s), s.contents()
				var kept context.Context
				s.must(inTx(t.Context(), func(ctx context.Context) error {
					kept = ctx
					s.wantError("open transaction", call(ctx))
					return nil
				}))
				if s.contents() != before {
					t.Errorf("%s has written in %s", name, source)
				}
				if err := call(kept); err != nil || s.contents() == before {
					t.Errorf("%s after the end of %s: %v, or nothing was written", name, source, err)
				}
			}
		}
	})
}

func (s *shop) unique() string {
	s.sequence++
	return fmt.Sprint("name", s.sequence)
}

func (s *shop) task() *hibiken.Task { return hibiken.NewTask("receipt", nil, hibiken.Queue(s.queue)) }

func (s *shop) fireAll(ctx context.Context) error { return errOf(s.store.FireAll(ctx, placed{})) }

func (s *shop) fireNow(ctx context.Context) error {
	return errOf(s.store.(interface {
		FireNow(context.Context, any) (int64, error)
	}).FireNow(ctx, placed{}))
}

func (s *shop) pending() store.Filter {
	ids, err := s.store.FireAll(s.Context(), placed{})
	s.must(err)
	return store.Filter{Events: ids, Receiver: "mail"}
}

func (s *shop) cancelled() store.Filter {
	filter := s.pending()
	_, _, err := s.store.Cancel(s.Context(), filter)
	s.must(err)
	filter.Status = waybill.Cancelled
	return filter
}

func (s *shop) undelivered() store.EventFilter {
	ids := s.pending().Events
	s.database.Exec(`DELETE FROM #delivery WHERE event_id = $1`, ids[0])
	return store.EventFilter{IDs: ids}
}

func (s *shop) old() {
	s.undelivered()
	time.Sleep(time.Minute)
}

func (s *shop) batch(members []int64) (id int64) {
	s.must(s.inTx(s.Context(), func(ctx context.Context) (err error) {
		id, err = batch.Start(ctx, s.store, waybill.TxFrom(ctx), placed{}, members)
		return err
	}))
	return id
}

func (s *shop) setKey(key string) step {
	return func(ctx context.Context) error {
		return schedule.Set(ctx, s.store, waybill.TxFrom(ctx), "statement", key, "@yearly")
	}
}

func (s *shop) pause(ctx context.Context) error {
	return errOf(ops.Pause(ctx, s.store, store.PauseRequest{Lane: "mail", By: "ann", Reason: "test"}))
}

func (s *shop) resume(ctx context.Context) error {
	return errOf(ops.Resume(ctx, s.store, "mail", "", byAnn))
}

var replacing = ops.Action{By: "ann", Reason: "test", Replace: true}

func (s *shop) pauseKey(ctx context.Context) error {
	return errOf(ops.PauseKey(ctx, s.store, "crm", "acme", time.Hour, replacing))
}

func (s *shop) pauseSchedule(ctx context.Context) error {
	return errOf(ops.PauseSchedule(ctx, s.store, "report", time.Hour, replacing))
}

// pretendToRun leaves the heartbeats of a relay behind, which would otherwise change the store during the test.
func (s *shop) pretendToRun() {
	running := make(chan []store.Process, 1)
	time.AfterFunc(3*time.Second, func() {
		processes, _ := s.store.Processes(s.Context())
		running <- processes
	})
	s.run(s.store, 5*time.Second)
	s.must(s.store.Heartbeat(s.Context(), <-running...))
}

// runFormer runs an earlier release for a moment, which has a subscriber and a schedule with the same name.
func (s *shop) runFormer() (name string) {
	name, reg := s.unique(), waybill.NewRegistry("shop")
	waybill.Declare[requested](reg, "former")
	waybill.On(reg, name, func(context.Context, requested) error { return nil }, waybill.Options{Subscribe: true, Lane: "former"})
	waybill.Every(reg, name, "@every 24000h", func(time.Time) requested { return requested{} })
	s.run(s.database.Open(reg), 3*time.Second)
	return name
}

func (s *shop) fireUnmatched() {
	s.sequence++
	s.database.Exec(fmt.Sprintf(`INSERT INTO #unmatched (event_id, name, service, recorded_at, given_to)
		VALUES (%d, 'unheard', '', %s, '')`, 9999+s.sequence, s.database.Time(time.Now())))
}

func (s *shop) failIncoming() {
	s.database.Exec(`INSERT INTO #incoming (name, payload, error, retry_at) VALUES ('placed', '{}', 'bad', ` +
		s.database.Time(time.Now().Add(1000*time.Hour)) + `)`)
}

// retriedOnly drops the number of handled failures from the results of ops.Retry.
func retriedOnly(n, _ int, err error) (int, error) { return n, err }
