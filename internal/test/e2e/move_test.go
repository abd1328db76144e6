//go:build system || soak

package e2e

import (
	"encoding/json"
	"testing"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
)

// A lane moves from Asynq to River, to RabbitMQ and then to no queue, under load. The long leases make a
// lost message visible, because its delivery would be late.
func TestMoveToAnotherQueue(t *testing.T) {
	t.Parallel()
	b := setup(t, long, long)
	stopLoad := b.load()
	relay, worker := b.start("shop", "relay"), b.start("shop", "worker")
	b.up(worker)
	for _, next := range []string{"river:", services.RabbitMQ(t), "local:"} {
		old := b.queue
		b.use(next)
		newWorker := b.start("shop", b.command(1)) // runs at the same time as the old one
		b.up(newWorker)
		b.stop(relay)
		relay = b.start("shop", b.command(0))
		poll.Until(t, "the old queue to be empty", func() bool { return b.isEmpty(old) })
		b.stop(worker)
		worker = newWorker
	}
	orders := stopLoad()
	b.settlesUndisturbed(orders)
	t.Logf("%d orders", orders)
}

// isEmpty reports whether no message waits in a queue. Workers finish their runs when they
// are stopped.
func (b *testBundle) isEmpty(queue string) bool {
	b.Helper()
	var report ops.Report
	b.must(json.Unmarshal([]byte(b.run("bridge", "status", "--json", "--backend", queue)), &report))
	depth := report.Lanes[0].Queue
	return depth != nil && depth.Ready != nil && *depth.Ready == 0
}
