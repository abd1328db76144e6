package launch_test

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/connect/launch"
	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/internal/test/memstore"
)

// checkedQueue records the role in which each queue is checked.
type checkedQueue struct {
	backend.TaskBackend
	answers map[string]error
	roles   map[string]ready.Role
}

func (q checkedQueue) Check(ctx context.Context, queue string) error {
	q.roles[queue] = ready.RoleOf(ctx)
	return q.answers[queue]
}

func TestEachQueueIsCheckedForItsRoles(t *testing.T) {
	t.Parallel()
	const both = ready.Relay | ready.Worker
	full, refused := ready.Busy{Err: errors.New("full")}, errors.New("refused")
	for name, c := range map[string]struct {
		answers map[string]error
		roles   map[string]ready.Role
		err     error
	}{
		"all work": {roles: map[string]ready.Role{"a": both, "b": ready.Relay, "c": ready.Worker, "empty": 0}},
		"a full queue gets no further writes": {
			answers: map[string]error{"a": full},
			roles:   map[string]ready.Role{"a": both, "b": 0, "c": ready.Worker, "empty": 0},
			err:     full,
		},
		"a full queue hides no other error": {
			answers: map[string]error{"a": full, "c": refused},
			roles:   map[string]ready.Role{"a": both, "b": 0, "c": ready.Worker},
			err:     refused,
		},
	} {
		reg := waybill.NewRegistry("shop")
		reg.AddLane("empty", waybill.LaneOptions{Queue: "empty"})
		for _, lane := range []string{"a", "b", "c", "inside"} {
			reg.AddLane(lane, waybill.LaneOptions{Queue: lane})
			reg.Add(waybill.Receiver{
				Key: lane, Event: "e", Options: waybill.Options{Lane: lane},
				Run: func(context.Context, *waybill.Delivery) error { return nil },
			})
		}
		queue := checkedQueue{answers: c.answers, roles: map[string]ready.Role{}}
		err := launch.Process{
			Store: memstore.New(t, reg), Queue: queue, Inside: queue,
			Relayed: []string{"a", "b", "empty", "inside"},
			Worked:  []string{"a", "c", "empty", "inside"},
			Queued:  []string{"empty", "c", "b", "a"},
		}.Check(t.Context())
		if diff := cmp.Diff(c.roles, queue.roles); diff != "" || !errors.Is(err, c.err) {
			t.Errorf("%s: error %v, want %v; roles (-want +got):\n%s", name, err, c.err, diff)
		}
	}
}
