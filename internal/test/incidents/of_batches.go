package incidents

import (
	"context"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/feature/batches"
	"github.com/waybill-go/waybill/internal/status/problem"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// startBatch starts an empty batch ten minutes ago.
func (s *Shop) startBatch() {
	s.ago(10 * time.Minute)
	s.must(s.program.Transaction(s.t.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
		_, err := batch.Start(ctx, in, port.TxOf(tx), eventOf(s.Key), nil, batch.Options{Name: s.Schedule})
		return err
	}))
}

func endBatches(s *Shop) { s.must(batches.NewEnder(s.program, quiet).Look(s.t.Context())) }

var _ = register([]Incident{{
	Kind: problem.BatchBlocked, Cause: "old failures", Leaves: problem.Failed,
	begin: func(s *Shop) {
		s.ago(2 * day)
		s.fire(3)
		s.must(s.program.Transaction(s.t.Context(), "", func(ctx context.Context, tx any, in store.Store) error {
			options := batch.Options{Name: s.Schedule, WaitForFailed: true}
			_, err := batch.Start(ctx, in, port.TxOf(tx), waybill.Event{Name: "import.done"}, []int64{1, 2}, options)
			return err
		}))
		s.run(failed)
	},
	Advice: []Advice{{Command: "cancel --status failed --batch 1"}, {Command: "retry --batch 1", Delivers: 2}},
}, {
	Kind: problem.BatchOverdue, Cause: "no relay ends it", setups: ordinary,
	begin:  (*Shop).startBatch,
	repair: endBatches,
	Advice: []Advice{{Command: "batches --open", Shows: "but it is still open"}},
}, {
	Kind: problem.BatchOverdue, Cause: "an error", setups: ordinary,
	begin: func(s *Shop) {
		s.startBatch()
		if s.server != nil { // the trigger only works in SQLite
			s.Exec(`ALTER TABLE waybill_event ADD CONSTRAINT refuse CHECK (name = '')`)
			endBatches(s)
			s.Exec(`ALTER TABLE waybill_event DROP CONSTRAINT refuse`)
			return
		}
		s.Exec(`CREATE TRIGGER refuse BEFORE INSERT ON waybill_event BEGIN SELECT RAISE(ABORT, 'no new events'); END`)
		endBatches(s)
	},
	repair: func(s *Shop) {
		s.Exec(`DROP TRIGGER refuse`)
		endBatches(s)
	},
	Advice: []Advice{{Command: "batches --open", Shows: "no new events"}},
}})
