//go:build matrix

package matrix

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	hibiken "github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/fault"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

// conda-forge has no MariaDB server, so that case uses Debian's.
func mysqlFailovers(t *testing.T) {
	for name, packages := range map[string][]string{"8.0": {oldestMySQL}, "newest": {newestMySQL}, "mariadb": nil} {
		t.Run(name, func(t *testing.T) {
			use(t, append(packages, newestRedis)...)
			t.Run("restarted", mysqlRestart)
			mysqlPromotions(t)
			for _, format := range []string{"ROW", "MIXED"} {
				t.Run("binlog-"+format, func(t *testing.T) { mysqlReplicaIsEqual(t, format) })
			}
		})
	}
}

func mysqlRestart(t *testing.T) {
	server := services.OwnMySQL(t)
	programs := mysqlPrograms(t, server.URL)
	failOver(t, server.URL, programs, func() {
		server.Kill()
		server.Start()
	})
	wantAllCommits(t, server.URL, programs)
}

// The address moves like a DNS name, so open connections stay with the old primary.
func mysqlPromotions(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *services.Replicas){
		"killed": func(_ *testing.T, r *services.Replicas) { r.Primary.Kill() },
		"frozen": func(_ *testing.T, r *services.Replicas) { r.Primary.Freeze() },
		"read-only": func(t *testing.T, r *services.Replicas) {
			services.MySQLExec(t, r.Primary.URL, "SET GLOBAL read_only = ON")
			r.CatchUp()
		},
		"lagging": func(_ *testing.T, r *services.Replicas) {
			r.Detach()
			time.Sleep(2 * time.Second) // the commits of this time are lost
			r.Primary.Kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			servers := services.OwnReplicas(t)
			address := fault.NewProxy(t, servers.Primary.Addr)
			programs := mysqlPrograms(t, strings.Replace(servers.URL, servers.Primary.Addr, address.Addr(), 1))
			for _, p := range programs {
				switch {
				case name == "frozen":
					p.mayStall = limit
				case name == "lagging" && p.name == withFeatures: // an ordered key waits for a run whose outcome was lost
					p.mayWait = runLease
				}
			}
			failOver(t, servers.Replica.URL, programs, func() {
				fail(t, servers)
				servers.Promote()
				address.Redirect(servers.Replica.Addr)
			})
			if name != "lagging" {
				wantAllCommits(t, servers.Replica.URL, programs)
			}
		})
	}
}

// With MIXED, the replica repeats the statements of the application's transactions, with their times and session ids.
func mysqlReplicaIsEqual(t *testing.T, format string) {
	servers := services.OwnReplicas(t, "--binlog-format="+format)
	var namespace string
	t.Run("load", func(t *testing.T) { // its end stops all writes
		p := goFeatures(t, servers.URL, services.OwnRedis(t).URL)
		namespace = p.namespace
		failOver(t, servers.URL, []*program{p}, func() {
			_, err := p.store.Prune(t.Context(), store.PruneRequest{Keep: time.Millisecond})
			must(t, err)
		})
	})
	// These rows stay as the application has written them.
	reg := waybill.NewRegistry("shop")
	addFeatures(reg, func(int) {})
	st, err := mysql.Open(t.Context(), servers.URL, reg, mysql.Options{Namespace: namespace})
	must(t, err)
	defer st.Close()
	tx, err := services.MySQLPool(t, servers.URL).Begin()
	must(t, err)
	must(t, useFeatures(t.Context(), st, namespace, waybill.FromSQL(tx), -10))
	must(t, tx.Commit())

	servers.CatchUp()
	for _, table := range schema.MySQL(namespace).Tables() {
		var sums [2]int64
		for i, server := range []*services.Server{servers.Primary, servers.Replica} {
			must(t, services.MySQLPool(t, server.URL).QueryRow("CHECKSUM TABLE "+table).Scan(new(string), &sums[i]))
		}
		if sums[0] != sums[1] {
			t.Errorf("table %s differs on the replica", table)
		}
	}
}

func mysqlPrograms(t *testing.T, database string) []*program {
	cache := services.OwnRedis(t).URL
	connection, err := hibiken.ParseRedisURI(cache)
	must(t, err)
	// The crash can come between the commit of a claim and its answer. A relay does not look for lost messages of
	// the queue in memory, so those rows wait for their queue lease.
	local := commands(t, "local", database, "local:")
	local.mayWait = 30 * time.Second
	return []*program{
		commands(t, "Asynq", database, cache), local,
		goAsynq(t, database, connection), asynqOutbox(t, database, connection), goFeatures(t, database, cache),
	}
}

const withFeatures = "Go, features"

// goFeatures writes the tables of keys, order, subscriptions and incoming rows too.
func goFeatures(t *testing.T, database, cache string) *program {
	p := newProgram(t, withFeatures, database)
	p.enough = enough / 3 // each transaction has three times as many round trips
	addFeatures(p.registry, p.receive)
	p.fire = func(ctx context.Context, tx waybill.Tx, number int) error {
		return useFeatures(ctx, p.store.(*mysql.Store), p.namespace, tx, number)
	}
	queue, err := asynq.Open(cache, asynq.Options{Logger: p.log})
	must(t, err)
	t.Cleanup(func() { queue.Close() })
	p.run(func(ctx context.Context) error { return bridge.Run(ctx, p.store, queue, bridge.Options{Logger: p.log}) })
	return p
}

func addFeatures(reg *waybill.Registry, receive func(number int)) {
	waybill.Declare[entry](reg, "entry")
	byAccount := waybill.KeyOf(func(e entry) string { return fmt.Sprint(e.Number % 20) })
	waybill.On(reg, "ledger", func(_ context.Context, e entry) error { receive(e.Number); return nil },
		waybill.Options{Lease: runLease, Flow: &waybill.Flow{Key: byAccount, Ordered: true}})
	nothing := func(context.Context, *waybill.Delivery) error { return nil }
	reg.Add(waybill.Receiver{Key: "audit", Event: "note", Run: nothing, Options: waybill.Options{Lease: runLease, Subscribe: true}})
}

type entry order

// useFeatures fires an ordered entry. With each tenth, it also fires and cancels an event, and inserts an incoming row.
func useFeatures(ctx context.Context, st *mysql.Store, namespace string, tx waybill.Tx, number int) error {
	if _, err := st.Fire(ctx, tx, waybill.Envelope{Event: entry{number}, DedupeKey: fmt.Sprint(number)}); err != nil || number%10 != 0 {
		return err
	}
	id, err := st.Fire(ctx, tx, waybill.Event{Name: "note", Payload: []byte("{}")})
	if err != nil {
		return err
	}
	if _, _, err := st.WithTx(tx).Cancel(ctx, store.Filter{Events: []int64{id}}); err != nil {
		return err
	}
	conn := tx.(interface{ SQLConn() any }).SQLConn().(*sql.Tx)
	_, err = conn.ExecContext(ctx, "INSERT INTO "+namespace+"_incoming (name, payload) VALUES ('note', '{}')")
	return err
}

// wantAllCommits fails the test if the surviving database lacks an order that a program has committed, or that a
// receiver has seen.
func wantAllCommits(t *testing.T, survivor string, programs []*program) {
	for _, p := range programs {
		committed := numbers(t, survivor, "SELECT number FROM "+p.prefix+"orders")
		p.mu.Lock()
		for _, number := range slices.AppendSeq(p.confirmed, maps.Keys(p.received)) {
			if !slices.Contains(committed, number) {
				t.Errorf("%s has committed or received order %d, which the database lacks", p.name, number)
			}
		}
		p.mu.Unlock()
	}
}
