package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/heartbeat"
	"github.com/waybill-go/waybill/store"
)

// sender is the queue of an Outbox's relay. It publishes the recorded messages themselves, in
// the order of the relay's claims, and records the outcomes. Only the relay calls it.
type sender struct {
	store      store.Store
	id         string // of this process, as rows show it in claimed_by
	relay      string // the id of its relay
	receiver   *waybill.Receiver
	publishers *shared
	log        *slog.Logger
	tally      heartbeat.Tally
	turn       *turn
	down       atomic.Bool // RabbitMQ does not work, so that another process has to try

	background sync.WaitGroup  // slow messages; see sendAlone
	running    context.Context // of these
	interrupt  context.CancelFunc

	mu      sync.Mutex // for the fields below
	routes  *routes
	overdue bool // the last send had no time for all messages

	// Nothing else is published until these are written, because older messages come first.
	acks []store.Ack
	held []int64 // rows to release, by id

	failing int64 // a row that cannot be taken
	tries   int   // in a row
}

var _ backend.Limiter = (*sender)(nil)

// Room returns 0 while another process publishes. It first writes what is left of earlier
// batches, because this process may have lost its turn in an outage of the database.
func (s *sender) Room(string) (n int, more <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.finish(context.Background()); err == nil && s.turn.mine() {
		return batchSize, nil
	}
	return 0, s.turn.comes
}

// Consume is not called, because there are no workers.
func (s *sender) Consume(ctx context.Context, _ string, _ int, _ backend.Handler) error {
	<-ctx.Done()
	return nil
}

// Enqueue publishes the messages that the rows record. An error means that RabbitMQ or the
// database does not work. It uses up no attempt.
func (s *sender) Enqueue(ctx context.Context, _ string, claims []waybill.Message) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.acks)+len(s.held) > 0 || !s.turn.mine() {
		s.hold(claims)
		return s.finish(ctx)
	}
	var err error
	connectErr := s.publishers.use(ctx, func(p *publisher) {
		p.readAlarms()
		err = p.blocked
	})
	err = errors.Join(connectErr, err)
	s.down.Store(err != nil)
	if err != nil {
		return &backend.EnqueueError{Err: err, NotSent: claims}
	}
	err = s.takeAndSend(ctx, claims)
	return errors.Join(err, s.finish(ctx))
}

func (s *sender) hold(claims []waybill.Message) {
	for _, claim := range claims {
		s.held = append(s.held, claim.DeliveryID)
	}
}

// takeAndSend takes the rows and publishes what they record. Large messages go in several batches.
func (s *sender) takeAndSend(ctx context.Context, claims []waybill.Message) error {
	taken, err := waybill.Take(ctx, s.store, s.id, claims)
	if errors.Is(err, store.ErrTooLarge) && len(claims) > 1 {
		half := len(claims) / 2
		if err := s.takeAndSend(ctx, claims[:half]); err != nil || s.overdue {
			s.hold(claims[half:])
			return err
		}
		return s.takeAndSend(ctx, claims[half:])
	}
	if err != nil {
		s.takeFailed(claims, err)
		return err
	}
	var first, again []*delivery // retries come last, because they are slower
	for _, t := range taken {
		switch {
		case t.Delivery == nil: // its receiver was paused a moment ago, for example
			s.held = append(s.held, t.Message.DeliveryID)
		case t.Delivery.Attempt > 1:
			again = append(again, newDelivery(t.Delivery))
		default:
			first = append(first, newDelivery(t.Delivery))
		}
	}
	all := append(first, again...)
	err = s.send(ctx, all)
	for _, d := range all {
		if !d.background {
			s.end(d)
		}
	}
	return err
}

const (
	takeTries = 5
	takeDelay = 5 * time.Minute
)

// takeFailed releases rows. After an error the relay tries the first row alone. If that one keeps
// failing, it waits, because the others must not wait for it.
func (s *sender) takeFailed(claims []waybill.Message, err error) {
	if id := claims[0].DeliveryID; len(claims) > 1 || id != s.failing {
		s.failing, s.tries = id, 0
	}
	if s.tries++; s.tries < takeTries {
		s.hold(claims)
		return
	}
	s.tries = 0
	s.log.Error("the database does not return a message, it is tried again later",
		"delivery_id", s.failing, "again_in", takeDelay.String(), "error", err)
	s.acks = append(s.acks, store.Ack{Message: claims[0], Status: waybill.Pending, Wait: takeDelay, Error: store.CleanText(err.Error())})
}

// end notes how the publishing of a delivery ended.
func (s *sender) end(d *delivery) {
	ack := store.Ack{Message: d.Claim(), Status: waybill.Succeeded}
	switch {
	case d.err != nil:
		ack.Status, ack.Error = waybill.Failed, store.CleanText(d.err.Error())
		log := s.log.With("delivery_id", d.ID, "event_id", d.Event.ID, "attempt", d.Attempt, "max_attempts", d.MaxAttempts, "error", ack.Error)
		if d.Attempt >= d.MaxAttempts || waybill.IsPermanent(d.err) {
			log.Error("message failed for good")
			break
		}
		ack.Status, ack.Wait = waybill.Pending, s.receiver.Backoff.Wait(d.Attempt, rand.Float64())
		log.Warn("message not published", "again_in", ack.Wait.Round(time.Millisecond).String())
	case d.outcome != confirmed:
		s.held = append(s.held, d.ID)
		return
	}
	s.acks = append(s.acks, ack)
}

const (
	finishTimeout = 8 * time.Second // a busy SQLite file can lock writers out for seconds
	finishGap     = 20 * time.Millisecond
)

// finish records outcomes and releases rows. It tries again while other sessions lock rows or
// the database does not answer.
func (s *sender) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	for {
		err := errors.Join(s.record(ctx), s.release(ctx))
		left := len(s.acks) + len(s.held)
		if left == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("record what became of %d messages: %w", left, cmp.Or(err, errLocked))
		case <-time.After(finishGap):
		}
	}
}

var errLocked = errors.New("other sessions lock the rows")

func (s *sender) record(ctx context.Context) error {
	if len(s.acks) == 0 {
		return nil
	}
	results, err := s.store.Ack(ctx, s.acks)
	if err != nil {
		return err
	}
	var busy []store.Ack
	did := store.Tally{Receiver: outboxName}
	for i, ack := range s.acks {
		switch {
		case results[i] == store.Busy:
			busy = append(busy, ack)
		case results[i] == store.Lost:
			s.log.Warn("outcome not recorded, so the message is published again", "delivery_id", ack.DeliveryID)
		case ack.Status == waybill.Succeeded:
			did.Succeeded++
		case ack.Status == waybill.Failed:
			did.Failed++
		default:
			did.Retried++
		}
	}
	s.acks = busy
	s.tally.Add(did)
	return nil
}

// release releases the rows that this process still has. The answer of an earlier request can
// be lost, so it asks for the current claims.
func (s *sender) release(ctx context.Context) error {
	if len(s.held) == 0 {
		return nil
	}
	rows, err := s.store.Lookup(ctx, s.held)
	if err != nil {
		return err
	}
	var claims []waybill.Message
	s.held = nil
	for _, row := range rows {
		if !row.Status.Settled() && row.Status != waybill.Pending && (row.ClaimedBy == s.id || row.ClaimedBy == s.relay) {
			claims = append(claims, row.Message)
		}
	}
	if len(claims) == 0 {
		return nil
	}
	s.hold(claims)
	_, err = s.store.Release(ctx, claims, 0)
	return err
}

// stop writes what is left when the relay has ended.
func (s *sender) stop() {
	defer s.interrupt()
	defer time.AfterFunc(patience, s.interrupt).Stop()
	s.background.Wait()
	if err := s.finish(context.Background()); err != nil {
		s.log.Warn("unfinished messages wait for their leases", "error", err)
	}
}

// process returns the row in the process table. The process that publishes has a running slot,
// and one that cannot use RabbitMQ has no slot.
func (s *sender) process() store.Process {
	p := store.Process{ID: s.id, Kind: "worker", Lanes: []string{outboxLane}}
	if !s.down.Load() {
		p.Slots = 1
	}
	if s.turn.mine() {
		p.Running = p.Slots
	}
	return p
}
