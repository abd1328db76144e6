package mysql_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store/mysql"
)

// fleet has processes that run reports, which take reportTime, and payments, which take no time in another lane.
type fleet struct {
	*shop
	wire              *wire
	running, payments atomic.Int64
}

type slowReport struct{}

const reportTime = 10 * time.Second

// limitUser makes the shop connect as a user without global privileges. That limit is the only one of which no other
// test can use a part.
func (s *shop) limitUser(connections int) {
	name, address := services.MySQLUser(s.T, s.url)
	services.MySQLExec(s.T, s.url, fmt.Sprintf("ALTER USER %s WITH MAX_USER_CONNECTIONS %d", name, connections))
	s.url = address
}

func (s *shop) startFleet(w *wire, processes, slots int) *fleet {
	f := &fleet{shop: s, wire: w}
	ctx, stop := context.WithCancel(s.ctx)
	for range processes {
		reg := waybill.NewRegistry("shop")
		waybill.Declare[order](reg, "order")
		waybill.Declare[slowReport](reg, "report")
		waybill.OnTx(reg, "pay", func(context.Context, *sql.Tx, order) error { f.payments.Add(1); return nil })
		waybill.OnTx(reg, "report", func(context.Context, *sql.Tx, slowReport) error {
			f.running.Add(1)
			defer f.running.Add(-1)
			clock.Sleep(ctx, reportTime)
			return nil
		}, waybill.Options{Lane: "reports", MaxAttempts: 1})
		s.watchStore(w, reg, mysql.Options{})
		st := s.store
		var running sync.WaitGroup
		running.Go(func() {
			_ = bridge.Run(ctx, st, local.New(), bridge.Options{Slots: slots, Logger: slog.New(slog.DiscardHandler)})
		})
		s.Cleanup(func() { stop(); running.Wait() })
	}
	s.Cleanup(stop)
	time.Sleep(time.Second)
	return f
}

func (f *fleet) fireReports(n int) { f.fireNow(n, func(int) any { return slowReport{} }) }

func (f *fleet) open() (n int) {
	f.wire.set(func() { n = f.wire.open })
	return n
}

func (f *fleet) wantRunning(when string, least, most int) {
	f.Helper()
	if n := int(f.running.Load()); n < least || n > most {
		f.Fatalf("%s: %d runs on %d connections, want %d to %d runs", when, n, f.open(), least, most)
	}
}

func (f *fleet) hintsAtConnections() bool {
	report, err := ops.Status(f.ctx, f.store, nil)
	f.must(err)
	return strings.Contains(strings.Join(report.Hints, "\n"), "runs of report are waiting for MySQL connections")
}

// connect opens connections as the application, and fails the test if the server refuses one.
func (f *fleet) connect(n int) (closeAll func()) {
	f.Helper()
	pool := services.MySQLPool(f.T, f.url)
	var conns []*sql.Conn
	closeAll = func() {
		for _, conn := range conns {
			conn.Close()
		}
		pool.Close()
	}
	f.Cleanup(closeAll)
	for range n {
		conn, err := pool.Conn(f.ctx)
		f.must(err)
		conns = append(conns, conn)
	}
	return closeAll
}

func TestABurstLeavesTheApplicationRoom(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		const reports = 120
		s.limitUser(80)
		f := s.startFleet(&wire{}, 3, 40)
		f.fireReports(reports)
		time.Sleep(5 * time.Second)
		f.wantRunning("in the burst", 30, 72)
		f.connect(4)()

		s.fireNow(20, func(int) any { return order{} })
		time.Sleep(4 * time.Second)
		s.equal("payments beside the burst", f.payments.Load(), int64(20))
		for began := time.Now(); s.count(`waybill_delivery`) > 0 && time.Since(began) < 10*reportTime; {
			time.Sleep(time.Second)
		}
		s.equal("successes and attempts",
			[]int{s.count(`waybill_history WHERE outcome = 'succeeded'`), s.count(`waybill_history`)},
			[]int{reports + 20, reports + 20})
	})
}

func TestABurstMakesWayAndGrowsBack(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		s.limitUser(60)
		f := s.startFleet(&wire{}, 1, 31)
		f.fireReports(200)
		time.Sleep(time.Second)
		f.wantRunning("with room", 30, 30)
		leave := f.connect(20)
		time.Sleep(reportTime + 2*time.Second)
		f.wantRunning("beside the application", 3, 26)
		f.connect(6)()
		leave()
		// The server notices closed connections by the wall clock, so this may take any number of measurements.
		for began := time.Now(); f.running.Load() < 30 && time.Since(began) < 3*reportTime; {
			time.Sleep(time.Second)
		}
		f.wantRunning("afterwards", 30, 30)
	})
}

func TestExtraConnectionsEndWithTheBurst(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		f := s.startFleet(&wire{}, 1, 31)
		for range 2 {
			f.fireReports(30)
			time.Sleep(time.Second)
			f.wantRunning("in the burst", 30, 30)
			time.Sleep(reportTime + 7*time.Second)
			s.equal(fmt.Sprint(f.open(), " connections are at most 8 and 3 for runs"), f.open() <= 8+3, true)
		}
	})
}

func TestEachLaneRunsOnACrowdedServer(t *testing.T) {
	t.Parallel()
	inShop(t, "mysql", func(s *shop) {
		w := &wire{replace: [2]string{"@@max_connections", "1 AS the_limit_is"}}
		f := s.startFleet(w, 1, 10)
		f.fireReports(40)
		time.Sleep(time.Second)
		s.fireNow(20, func(int) any { return order{} })
		time.Sleep(2 * reportTime)
		f.wantRunning("reports", 3, 3)
		s.equal("payments", f.payments.Load(), int64(20))
		measured, err := ops.Measure(s.ctx, s.store, nil, "reports")
		s.must(err)
		s.equal("the planner knows that more slots won't help", measured.AtLimit, true)
		s.equal("the status mentions the wait", f.hintsAtConnections(), true)

		w.set(func() { w.replace = [2]string{} })
		time.Sleep(4 * time.Second)
		f.wantRunning("once the server has room", 9, 9)
		f.fireReports(90)
		time.Sleep(80 * time.Second)
		s.equal("the status mentions a wait for slots", f.hintsAtConnections(), false)
	})
}

func TestRunsDontDependOnAnAnswerFromAProxy(t *testing.T) {
	t.Parallel()
	for name, proxy := range map[string]*wire{
		"an error":  {replace: [2]string{"@@max_connections", "@@not_implemented"}},
		"no count":  {replace: [2]string{"Threads_connected", "Threads_unrelated"}},
		"no answer": {ignored: "Threads_connected"},
	} {
		inShop(t, name, func(s *shop) {
			f := s.startFleet(proxy, 1, 21)
			f.fireReports(200)
			time.Sleep(3 * time.Second)
			f.wantRunning("at first", 20, 20)
		})
	}
}
