//go:build system || soak

package amqp_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The program and its connection are killed alternately. The consumer gets all committed orders,
// and none that was rolled back.
func TestOutboxOfKilledProgram(t *testing.T) {
	t.Parallel()
	orders, faults := size(200, 2000), size(2, 8)
	databaseURL := services.Postgres(t)
	s := newShop(t, services.RabbitMQ(t), openPostgres(t, databaseURL))
	pool, err := pgxpool.New(t.Context(), databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	if _, err := pool.Exec(t.Context(), "CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY)"); err != nil {
		t.Fatal(err)
	}
	start := func() *process.Process {
		program := exec.Command(os.Args[0])
		program.Env = append(os.Environ(), shopVariable+"="+databaseURL+" "+s.proxiedURL())
		p, err := process.Start(program)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(p.Kill)
		return p
	}
	program := start()
	arrived := map[string]bool{}
	for fault := 1; fault <= faults; fault++ {
		for len(arrived) < fault*orders/faults {
			arrived[string(s.receive().Body)] = true
		}
		if !program.Running() {
			t.Fatalf("the program failed: %s", program.Log())
		}
		if fault%2 == 0 {
			s.proxy.Cut()
			s.proxy.Restore()
			continue
		}
		program.Kill()
		// Otherwise the next program waits until the heartbeats of this one are too old.
		if _, err := pool.Exec(t.Context(), "DELETE FROM waybill.process"); err != nil {
			t.Fatal(err)
		}
		program = start()
	}
	program.Kill()
	if _, err := pool.Exec(t.Context(), "DELETE FROM waybill.process"); err != nil {
		t.Fatal(err)
	}
	s.run(s.Outbox)
	rows, _ := pool.Query(t.Context(), "SELECT id::text FROM orders")
	committed, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	wanted := map[string]bool{}
	for _, id := range committed {
		wanted[id] = true
	}
	for id := range arrived {
		if !wanted[id] {
			t.Errorf("order %s arrived and was rolled back", id)
		}
	}
	for len(arrived) < len(wanted) && !t.Failed() {
		id := string(s.receive().Body)
		if arrived[id] = true; !wanted[id] {
			t.Errorf("order %s arrived and was rolled back", id)
		}
	}
	t.Logf("%d orders", len(committed))
}
