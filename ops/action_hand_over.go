package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/input"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/prune"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/internal/feature/subscription"
	"github.com/waybill-go/waybill/internal/status/read"
	"github.com/waybill-go/waybill/internal/text/escape"
	"github.com/waybill-go/waybill/store"
)

// HandOverRequest describes one of three changes:
//
//   - With a name and To, the name moves to that service, together with its unfinished deliveries.
//   - With a name, From and As, the work that the service From couldn't run under that name goes to its new name.
//   - With only From and To, the service From is renamed to To. From then on, both names mean the same service.
type HandOverRequest struct {
	// At most one of these names can be set. Queue is one that an Asynq Outbox serves.
	Receiver string `json:"receiver,omitempty"`
	Queue    string `json:"queue,omitempty"`
	Schedule string `json:"schedule,omitempty"`

	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	As   string `json:"as,omitempty"`
	Undo bool   `json:"undo,omitempty"` // takes back the renaming of a service
}

// HandOver changes which service a name belongs to, and returns how many waiting events and tasks it has passed on. Running
// processes follow within half a minute. You can repeat it, for example if a transaction was open at the time.
//
// If you have mistyped As, repeat the request with the right name. If a service's waiting work is meant for the owner of the
// receiver or queue, set As to that same name. Events that the owner has already got don't run again.
//
// If only an API has had a service's new name so far, the renaming picks up its events of the past day. Repeat it
// before you deploy the workers, in case a transaction was open. If the service's RabbitMQ messages have a receiver
// such as waybill.rabbitmq@shop, repeat it after the deploy too.
func HandOver(ctx context.Context, st store.Store, request HandOverRequest, action Action) (moved int, err error) {
	defer setType(&err)
	leave, err := joinTx(&ctx, &st)
	defer leave()
	if err != nil {
		return 0, err
	}
	if err := request.check(); err != nil {
		return 0, fmt.Errorf("hand over: %w", err)
	}
	now, err := read.OverviewOf(ctx, st)
	if err != nil {
		return 0, fmt.Errorf("hand over: %w", err)
	}
	var running, services []string
	for _, process := range now.Processes {
		running = append(running, process.Receivers...)
		if process.Queue != nil {
			services = append(services, process.Queue.Service)
		}
	}
	if request.Receiver != "" && request.As == request.Receiver {
		if err := checkOwnerReceives(ctx, st, request.Receiver, request.From); err != nil {
			return 0, fmt.Errorf("hand over: %w", err)
		}
	}
	var h registrar.HandOver
	err = action.transact(ctx, st, func(ctx context.Context, in store.Store) (_ *recorded, err error) {
		h = registrar.HandOver{DB: in.Tables().Searching()}
		if h.Records, err = owners.Read(ctx, h.DB); err == nil {
			err = request.apply(ctx, &h, running, append(h.Records.Services(), services...))
		}
		if err == nil && request.renamesService() && !request.Undo {
			err = prune.Inherit(ctx, in, request.From, request.To)
		}
		return &recorded{Action: "hand-over", Filter: request, Events: int64(h.Moved)}, err
	})
	if err == nil && request.Schedule == "" && !request.Undo && !action.DryRun && clock.Sleep(ctx, firesInFlight) {
		h.DB = st.Tables().Searching()
		first := h.Moved
		if err = h.MoveAgain(ctx); h.Moved > first {
			err = cmp.Or(err, action.note(ctx, st, &recorded{Action: "hand-over", Filter: request, Events: int64(h.Moved - first)}))
		}
	}
	if err != nil {
		return 0, fmt.Errorf("hand over: %w", err)
	}
	return h.Moved, nil
}

// checkOwnerReceives refuses to pass on a service's waiting events if the receiver's relay would drop some of them.
func checkOwnerReceives(ctx context.Context, st store.Store, receiver, service string) error {
	known, err := subscription.Read(ctx, st.Tables())
	if err != nil {
		return err
	}
	parked, received, unwanted := known.Records.ParkedName(receiver, service), known.EventsOf(receiver), ""
	err = read.EachDelivery(ctx, st, store.Filter{Receiver: parked, Status: waybill.Pending}, func(d store.Delivery) {
		if !stored.Includes(received, d.Event) {
			unwanted = d.Event
		}
	})
	if err == nil && unwanted != "" {
		return input.Errorf("%s doesn't receive %s in its new service: add that event to it, or discard the waiting ones with "+
			"`%s`", receiver, unwanted, read.Advise(ctx, st, "bridge unsubscribe "+escape.Shell(parked)))
	}
	return err
}

// firesInFlight is how long a hand-over waits for the events that have just missed it. A repeat picks up any later ones.
const firesInFlight = time.Second

func (r HandOverRequest) renamesService() bool {
	return cmp.Or(r.Receiver, r.Queue, r.Schedule, r.As) == "" && r.From != "" && r.To != "" && r.From != r.To
}

func (r HandOverRequest) check() error {
	names := slices.DeleteFunc([]string{r.Receiver, r.Queue, r.Schedule}, func(name string) bool { return name == "" })
	movesName := len(names) == 1 && r.From == "" && r.To != "" && r.As == "" && !r.Undo
	movesWork := len(names) == 1 && r.Schedule == "" && r.From != "" && r.To == "" && r.As != "" && !r.Undo
	if !r.renamesService() && !movesName && !movesWork {
		return input.Errorf("give one name with --to, a receiver or a queue with --from and --as, or only --from and --to")
	}
	if err := cmp.Or(waybill.NewRegistry(r.From).Err(), waybill.NewRegistry(r.To).Err()); err != nil {
		return input.Errorf("%v", err)
	}
	return nil
}

func (r HandOverRequest) apply(ctx context.Context, h *registrar.HandOver, running, services []string) error {
	name, newName := r.Receiver, r.As
	if r.Queue != "" {
		name, newName = stored.AsynqOutbox(r.Queue), stored.AsynqOutbox(r.As)
	}
	switch {
	case r.From == "" && !slices.Contains(services, r.To):
		return input.NotFoundf("no service named %q has run: correct its name, or start it first", r.To)
	case r.Schedule != "":
		return h.Schedule(ctx, r.Schedule, r.To)
	case r.As != "":
		return h.NewName(ctx, name, r.From, newName)
	case name != "":
		return h.Receiver(ctx, name, r.To)
	case r.Undo:
		return h.Separate(ctx, r.From, r.To)
	}
	return h.Service(ctx, r.From, r.To, running)
}
