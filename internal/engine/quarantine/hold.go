package quarantine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/store"
)

// A hold is an ordinary pause of the receiver, or of the key that a task type has, with the cause store.Quarantined.

// hold reports whether this worker must leave a kind alone. It pauses the kind, unless another build can run it.
func (g *Guard) hold(ctx context.Context, found evidence, kind store.WorkKind, c kindCase) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	log := g.warnings.With("receiver", kind.Receiver, "task_type", kind.TaskType)
	receiver := g.store.Info().Registry.Receiver(kind.Receiver)
	if found.runsElsewhere(receiver, kind) {
		log.Warn("deliveries seem to crash this build, so they are left to the other workers")
		return true
	}
	resumed, err := g.wasResumed(ctx, kind, c.lastFatal)
	if resumed {
		return false
	}
	if err == nil {
		err = g.pause(ctx, receiver.Lane, kind, flow.Pause{
			By: g.worker, Cause: store.Quarantined, Since: found.now, Until: found.now.Add(c.holdLeft),
			Reason: fmt.Sprintf("workers died within seconds of starting %d different deliveries", len(c.fatal)),
		})
	}
	if err != nil {
		log.Warn("deliveries seem to crash their workers, but could not be paused", "error", err)
	} else {
		log.Warn("deliveries seem to crash their workers, so they are quarantined", "for", c.holdLeft.Round(time.Second).String())
	}
	return true
}

// wasResumed reads the records of operators' actions. After a resume, only another fatal trial may bring the hold back.
func (g *Guard) wasResumed(ctx context.Context, kind store.WorkKind, since time.Time) (bool, error) {
	events, err := g.store.Events(ctx, store.EventFilter{Name: stored.ActionEvent, Since: since, Limit: -1})
	keys := g.store.Info().Registry.Keys(kind.Receiver)
	return slices.ContainsFunc(events, func(event *waybill.Event) bool {
		var did struct {
			Action string
			Filter struct{ Receiver, Target string }
		}
		return json.Unmarshal(event.Payload, &did) == nil && did.Action == "resume" &&
			slices.Contains(keys, did.Filter.Receiver) && did.Filter.Target == kind.TaskType
	}), err
}

// pause never shortens an operator's pause.
func (g *Guard) pause(ctx context.Context, lane string, kind store.WorkKind, p flow.Pause) error {
	if kind.TaskType == "" {
		_, err := g.store.Pause(txchain.Leave(ctx), store.PauseRequest{
			Lane: lane, Receiver: kind.Receiver, For: p.Until.Sub(p.Since), By: p.By, Reason: p.Reason, Cause: p.Cause,
		})
		return err
	}
	flows := flowrows.TableOf(g.store)
	if wait, err := flows.Wait(ctx, kind.Receiver, kind.TaskType); err != nil || wait.Pause != nil {
		return err
	}
	return flows.SetLimit(ctx, flow.Setting{Receiver: kind.Receiver, Scope: flow.OneKey, Target: kind.TaskType, Pause: &p})
}

// endOldHolds checks twice, because a worker of the old build can write a hold before it has seen this one's heartbeat.
func (g *Guard) endOldHolds(ctx context.Context, lanes []string) {
	const checks, gap = 2, 10 * time.Second
	for done, began := 0, time.Now(); done < checks && time.Since(began) < holdFor; {
		if err := g.endUnfoundedHolds(ctx, lanes); err == nil {
			done++
		} else if ctx.Err() == nil {
			g.warnings.Warn("cannot check whether another build has quarantined deliveries", "error", err)
		}
		if !clock.Sleep(ctx, gap) {
			return
		}
	}
}

// endUnfoundedHolds ends the holds for which there is no evidence in this build.
func (g *Guard) endUnfoundedHolds(ctx context.Context, lanes []string) error {
	held, err := g.held(ctx, lanes)
	if len(held) == 0 {
		return err
	}
	found, err := g.readEvidence(ctx)
	if err != nil {
		return err
	}
	for _, kind := range held {
		if len(found.caseOf(g.build, kind).fatal) < fatalTrials {
			g.log.Info("this is another build, so the quarantine ends", "receiver", kind.Receiver, "task_type", kind.TaskType)
			err = errors.Join(err, g.resume(ctx, kind))
		}
	}
	return err
}

// held returns the held kinds that this worker could run.
func (g *Guard) held(ctx context.Context, lanes []string) (held []store.WorkKind, err error) {
	var served []string
	for _, receiver := range g.store.Info().Registry.Receivers("") {
		if slices.Contains(lanes, receiver.Lane) && receiver.RenamedTo() == "" {
			served = append(served, receiver.Key)
		}
	}
	pauses, err := g.store.Pauses(ctx)
	var states []flow.State
	if err == nil && slices.ContainsFunc(served, stored.OfOutbox) {
		states, err = flowrows.TableOf(g.store).Flows(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, pause := range pauses {
		if pause.Cause == store.Quarantined {
			held = append(held, store.WorkKind{Receiver: pause.Receiver})
		}
	}
	for _, state := range states {
		for target, pause := range state.Pauses {
			if pause.Cause == store.Quarantined {
				held = append(held, store.WorkKind{Receiver: state.Receiver, TaskType: target})
			}
		}
	}
	return slices.DeleteFunc(held, func(kind store.WorkKind) bool { return !slices.Contains(served, kind.Receiver) }), nil
}

func (g *Guard) resume(ctx context.Context, kind store.WorkKind) error {
	if kind.TaskType == "" {
		_, err := g.store.Resume(txchain.Leave(ctx), g.store.Info().Registry.Receiver(kind.Receiver).Lane, kind.Receiver)
		return err
	}
	setting := flow.Setting{Receiver: kind.Receiver, Scope: flow.OneKey, Target: kind.TaskType, Resume: true}
	return flowrows.TableOf(g.store).SetLimit(ctx, setting)
}
