//go:build matrix

package matrix

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/poll"
)

const (
	limit        = 15 * time.Second // for every event, after the servers work again
	fireInterval = 20 * time.Millisecond
	enough       = 100 // the default of program.enough
)

// ledger has the times of a program's orders, by their numbers.
type ledger struct {
	mu       sync.Mutex
	fired    []time.Time
	received map[int]time.Time // first
	repeats  int
	// confirmed has the orders whose commit has succeeded. Only the load writes it.
	confirmed []int
}

func (l *ledger) next() (number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fired = append(l.fired, time.Now())
	return len(l.fired) - 1
}

func (l *ledger) receive(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, again := l.received[number]; again {
		l.repeats++
	} else {
		l.received[number] = time.Now()
	}
}

type figures struct {
	fresh         int // received orders that were fired after the moment
	gap, caughtUp time.Duration
	lost, repeats int
}

// since returns the figures after a moment.
func (l *ledger) since(moment time.Time, committed []int) figures {
	l.mu.Lock()
	defer l.mu.Unlock()
	f := figures{gap: time.Since(moment), repeats: l.repeats}
	for number, at := range l.received {
		f.caughtUp = max(f.caughtUp, min(at.Sub(moment), at.Sub(l.fired[number])))
		if l.fired[number].After(moment) {
			f.fresh, f.gap = f.fresh+1, min(f.gap, at.Sub(moment))
		}
	}
	for _, number := range committed {
		if l.received[number].IsZero() {
			f.lost++
		}
	}
	return f
}

// load commits orders with their events until stop ends. Errors are expected, so the table shows what was committed.
func (p *program) load(stop context.Context) {
	for tick := time.Tick(fireInterval); stop.Err() == nil; <-tick {
		ctx, cancel := context.WithTimeout(p.t.Context(), limit)
		if number := p.next(); p.place(ctx, number) == nil {
			p.confirmed = append(p.confirmed, number)
		}
		cancel()
	}
}

// failOver calls fail while the programs deliver. fail returns when the servers work again.
// survivor is the URL of the database that is the primary then.
func failOver(t *testing.T, survivor string, programs []*program, fail func()) {
	var loads sync.WaitGroup
	defer loads.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	began := time.Now()
	for _, p := range programs {
		loads.Go(func() { p.load(ctx) })
	}
	for _, p := range programs {
		poll.Until(t, "deliveries of "+p.name, func() bool { return p.since(began, nil).fresh >= p.enough })
	}
	failed := time.Now()
	fail()
	well := time.Now()
	deadline := well.Add(3 * limit)
	// await does not end the test, so that the summary has all programs.
	await := func(condition func() bool) bool {
		for !condition() {
			if time.Now().After(deadline) {
				return false
			}
			time.Sleep(100 * time.Millisecond)
		}
		return true
	}
	for _, p := range programs {
		await(func() bool { return p.since(well, nil).fresh >= p.enough })
	}
	stop()
	loads.Wait()
	for _, p := range programs {
		deadline = time.Now().Add(max(runLease, p.mayWait) + limit)
		committed := numbers(t, survivor, "SELECT number FROM "+p.prefix+"orders")
		settled := await(func() bool {
			return p.since(well, committed).lost == 0 && len(numbers(t, survivor, "SELECT id FROM "+p.prefix+"delivery")) == 0
		})
		ready, f := await(p.ready), p.since(well, committed)
		ok := settled && ready && f.fresh >= p.enough && max(f.gap-p.mayStall, f.caughtUp-p.mayWait) <= limit
		if !ok {
			t.Fail()
		}
		if !ok || testing.Verbose() {
			t.Logf("%s: settled %t, ready %t, %+v after %s\n%s", p.name, settled, ready, f, well.Format(time.StampMilli), p.logs())
		}
		failovers.add(ok, "%s\t%s\t%s\t%s\t%s\t%d\t%d\t%d", part(t), p.name,
			seconds(well.Sub(failed)), seconds(f.gap), seconds(f.caughtUp), len(committed), f.lost, f.repeats)
	}
}

func seconds(d time.Duration) string { return fmt.Sprintf("%4.1f s", d.Seconds()) }

func numbers(t *testing.T, database, query string) []int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if isMySQL(database) {
		return numbersInMySQL(ctx, t, database, query)
	}
	conn, err := pgx.Connect(ctx, database)
	must(t, err)
	defer conn.Close(ctx)
	rows, _ := conn.Query(ctx, query)
	all, err := pgx.CollectRows(rows, pgx.RowTo[int])
	must(t, err)
	return all
}
