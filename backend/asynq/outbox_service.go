package asynq

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/owners"
	"github.com/waybill-go/waybill/internal/feature/registrar"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/taskrows"
	"github.com/waybill-go/waybill/store"
)

// A task belongs to the service in its event, and Fire parks it if another service owns the queue. ServedBy is written into
// each task, not into the store's records, because a program that only enqueues may not change those, and because a
// record would outlive the option. That leaves the tasks from before the option was added. The program passes them on
// when it starts, and the queue's owner does whenever it gets a task that names it.

// routesOf leaves out the program's own service, so that all programs can share one map.
func routesOf(reg *waybill.Registry, servedBy map[string]string) (map[string]stored.TaskRoute, error) {
	routes := map[string]stored.TaskRoute{}
	for queue, service := range servedBy {
		if strings.TrimSpace(queue) == "" || service == "" || waybill.NewRegistry(service).Err() != nil {
			return nil, fmt.Errorf("asynq: ServedBy maps %q to %q: map a queue to the name that its server passes to NewRegistry",
				queue, service)
		}
		if service != reg.Service() {
			routes[queue] = stored.TaskRoute{From: reg.Service(), To: service}
		}
	}
	return routes, nil
}

// routedQueues has the queues for which one of a store's Outboxes names another service.
func routedQueues(st store.Store) *sync.Map {
	type routed struct{ sync.Map }
	return &sqldb.Remembered[routed](st.Tables()).Map
}

const ownerKnownFor = 10 * time.Second

// passOnEarlier keeps trying until the named service has the queue, or the Outbox stops.
func (o *Outbox) passOnEarlier(name string, route stored.TaskRoute) {
	ctx, db := o.accepting, o.store.Tables()
	for {
		records, err := owners.Read(ctx, db)
		isOwned := err == nil && records.Receiver(name) != nil && !records.IsAdopting(name) && !records.IsOthers(name, route.To)
		if isOwned {
			err = registrar.PassOnTasks(ctx, db, records, name, route.From)
		}
		if (isOwned && err == nil) || sqldb.IsDenied(err) || !clock.Sleep(ctx, ownerKnownFor) {
			return
		}
	}
}

// passOnEarlier tries again with the next task after a failure, and the status reports what is waiting until then.
func (s sender) passOnEarlier(ctx context.Context, queue string, tasks map[int64]taskrows.Queued) {
	var services []string
	name, db := stored.AsynqOutbox(queue), s.store.Tables()
	for _, task := range tasks {
		if task.Event == nil {
			continue
		}
		if from := stored.RouteOf(name, task.Event.Headers).From; from != "" && !slices.Contains(services, from) {
			services = append(services, from)
			if err := registrar.PassOnTasks(ctx, db, owners.Of(db).Records(), name, from); err != nil {
				s.log.Warn("could not take over the waiting tasks of another service", "queue", queue, "service", from, "error", err)
			}
		}
	}
}

// withoutForeign parks the tasks that the queue's first start has missed, because their transactions were still open.
func (s sender) withoutForeign(
	ctx context.Context, queue string, batch []waybill.Message, tasks map[int64]taskrows.Queued, result *backend.EnqueueError,
) []waybill.Message {
	name, records := stored.AsynqOutbox(queue), owners.Of(s.store.Tables()).Records()
	var early []waybill.Message
	for _, message := range batch {
		if task := tasks[message.DeliveryID]; task.Attempts == 0 && task.Event != nil && registrar.MayBeForeign(records, name, task.Event.RecordedAt) {
			early = append(early, message)
		}
	}
	foreign, err := registrar.ReturnClaimed(ctx, s.store, &waybill.Receiver{Key: name, Event: name}, early)
	if err != nil {
		result.Err, result.NotSent = err, append(result.NotSent, batch...)
		return nil
	}
	return slices.DeleteFunc(batch, func(message waybill.Message) bool { return slices.Contains(foreign, message.DeliveryID) })
}

// checkService refuses a queue whose name this service uses for its own tasks, while the rows are another service's.
func (i *Inspector) checkService(ctx context.Context, rows taskRows, queue string) (err error) {
	name, reg := stored.AsynqOutbox(queue), i.rows.Info().Registry
	if _, isRouted := routedQueues(i.rows.Store).Load(queue); isRouted || reg.Service() == "" {
		return nil
	}
	known := owners.Of(i.rows.Tables())
	records := known.Since(time.Now().Add(-ownerKnownFor))
	switch {
	case records != nil:
	case rows.InTransaction(): // the pool may have no other connection
		records, err = owners.Read(ctx, rows.Tables())
	default:
		records, err = known.Current(ctx, rows.Tables(), ownerKnownFor)
	}
	if err != nil || !records.IsOthers(name, reg.Service()) || (reg.Receiver(name) == nil && !records.IsParked(name, reg.Service())) {
		return err
	}
	c := owners.Collision{Name: name, Service: reg.Service(), Owner: records.Receiver(name).Service}
	return fmt.Errorf("the recorded tasks of queue %q belong to the service %s: if you mean those, add %s to your OutboxOptions; "+
		"otherwise see `bridge status`", queue, c.Owner, c.ServedBy())
}
