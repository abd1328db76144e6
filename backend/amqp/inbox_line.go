package amqp

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/feature/heartbeat"
	"github.com/waybill-go/waybill/internal/feature/inboxes"
	"github.com/waybill-go/waybill/store"
)

// An ordered receiver runs events in the order in which they were fired, so a message that fails mustn't be fired after a
// later one. Leaving the later ones in RabbitMQ would stop the queue for each piece of junk in turn. So the Inbox sets
// them aside too, and they form a line in the database, where all their waits run at the same time.
//
// The line's deliveries are due in a day, which keeps workers away. The replica that reads the queue tries the first one
// each second, and fires them in order. Dedupe keys make that safe to repeat, so it cancels their deliveries afterwards.
//
// It only gives up on a message that has had its time and is holding up a good one. So if a release fails for every
// message, the line just grows, and the next release fires all of it in order.

// lineKept is when a worker hands a message in the line to the operators, in case no Inbox runs any more.
const lineKept = 24 * time.Hour

// lineRechecks is how many messages behind a stuck one are tried again each second.
const lineRechecks = 10

// lineTicks is how often the replica that reads checks for messages that others have added to the line.
const lineTicks = 30

// inboxLine is what a replica knows about the line.
type inboxLine struct {
	isOpen   bool    // it may have messages
	events   []int64 // its front, in order
	isStuck  bool    // its first message has failed
	hasGrown bool    // since events was read
	err      error   // of the database, in the last step

	good      int64 // the event of a message that could be fired
	checked   int64 // up to this event, the search for one has been in vain
	rechecked int64 // the same for the current repeat of that search, which finds those whose failure has passed
}

func (m *inboxMessage) isInLine() bool { return m.shelf == forLine }

// addToLine takes a nil fault for a message that only has to wait.
func (r *inboxRun) addToLine(m *inboxMessage, fault error) {
	r.setAside(m, forLine, fault)
	// Only the team's function can tell which messages are copies, so that is left until they are fired.
	m.envelope.DedupeKey = stored.InboxKeyPrefix + rand.Text()
	m.envelope.DueAt, m.envelope.Delete = time.Now().Add(lineKept), waybill.WhenSucceeded // the real event has its own retention
	r.line.isOpen, r.line.hasGrown = true, true
}

// advanceLine fires what it can. It never waits for a repair, because new messages have to be set aside meanwhile.
func (r *inboxRun) advanceLine(ctx context.Context, mayGoOn func() bool) {
	for r.line.isOpen && mayGoOn() && ctx.Err() == nil {
		hasMoved, err := r.stepLine(ctx)
		r.line.err = err
		if err != nil && ctx.Err() == nil {
			r.quiet.WarnContext(ctx, "the inbox can't pass on the messages that it has set aside, trying again", "error", err)
		}
		if !hasMoved {
			return
		}
		r.reportStuck(0, nil)
	}
}

// advanceLineAfresh is for a replica that isn't subscribed, and so doesn't know what others have added.
func (r *inboxRun) advanceLineAfresh(ctx context.Context) {
	r.line = inboxLine{isOpen: true}
	r.advanceLine(ctx, func() bool { return true })
}

// findLine notices what another reader of an auto-delete queue has added, because that one may have stopped since. The
// replica that subscribed first doesn't know that its queue is auto-delete, so this runs for any queue.
func (r *inboxRun) findLine(ctx context.Context) {
	if r.line.hasGrown = true; !r.line.isOpen {
		r.line.events, _ = r.waitingEvents(ctx, nil) // the next write or probe deals with an outage
		r.line.isOpen = len(r.line.events) > 0
	}
}

// reportReading is for a subscription that can store messages.
func (r *inboxReader) reportReading() {
	switch err := r.line.err; {
	case err != nil:
		r.report(inboxes.Failing, fmt.Errorf("pass on the messages that are set aside: %w", err))
	case r.isAlone && r.isAutoDelete:
		r.report(inboxes.Reading, errAutoDelete)
	default:
		r.report(inboxes.Reading, nil)
	}
}

func (r *inboxRun) reportStuck(event int64, err error) {
	if r.state.SetStuck(event, err) {
		heartbeat.Soon(r.store)
	}
}

// stepLine deals with the front of the line.
func (r *inboxRun) stepLine(ctx context.Context) (hasMoved bool, err error) {
	l := &r.line
	if len(l.events) == 0 {
		if l.events, err = r.waitingEvents(ctx, nil); err != nil {
			return false, err
		}
		l.isOpen = len(l.events) > 0
		return true, nil
	}
	front := l.events[:min(len(l.events), inboxMessages)]
	if l.isStuck {
		front = front[:1]
	}
	events, through, err := r.load(ctx, front)
	if err != nil {
		return false, err
	}
	done, fault := r.fireInOrder(ctx, events)
	if done < len(events) {
		through = events[done].ID - 1
	}
	if l.isStuck = fault != nil; l.isStuck && done == 0 {
		if hasGivenUp, err := r.giveUpIfDue(ctx, events[0], fault); !hasGivenUp {
			return false, err
		}
		done, through = 1, events[0].ID
	}
	if err := r.removeFromLine(ctx, events[:done]); err != nil {
		return false, err
	}
	next, _ := slices.BinarySearch(l.events, through+1)
	l.events = l.events[next:]
	return true, nil
}

// waitingEvents returns the events in the line, in order. If among isn't nil, it only looks at those.
func (r *inboxRun) waitingEvents(ctx context.Context, among []int64) (events []int64, err error) {
	filter := store.Filter{Receiver: r.ownReceiver(), Events: among, State: "scheduled", Limit: 10 * inboxMessages}
	for {
		page, err := r.store.Deliveries(ctx, filter)
		if err != nil {
			return nil, err
		}
		for _, d := range page {
			if d.Receiver == filter.Receiver { // the filter covers both names
				events = append(events, d.EventID)
			}
		}
		if len(page) < filter.Limit {
			slices.Sort(events)
			return events, nil
		}
		filter.Before = page[len(page)-1].ID
	}
}

// load returns as many of the events as fit into one transaction, and the last id that it has dealt with. It leaves out
// those that an operator has cancelled.
func (r *inboxRun) load(ctx context.Context, ids []int64) (events []*waybill.Event, through int64, err error) {
	through = ids[len(ids)-1]
	if ids, err = r.waitingEvents(ctx, ids); len(ids) == 0 {
		return nil, through, err
	}
	if events, err = r.store.Events(ctx, store.EventFilter{IDs: ids, Limit: -1, NoPayload: true}); err != nil {
		return nil, 0, err
	}
	for n, size := 0, 0; n < len(events) && n < len(ids)-1; n++ {
		one, _ := strconv.Atoi(events[n].Headers["size"])
		if size += one; size >= inboxBytes || isSuspect(events[n]) {
			ids, through = ids[:n+1], ids[n]
		}
	}
	events, err = r.store.Events(ctx, store.EventFilter{IDs: ids, Limit: -1})
	return events, through, err
}

var errCrashes = errors.New("RabbitMQ had to deliver it again and again, and then a process ended while it was being tried")

// isSuspect reports whether a message may be what kept crashing the process, while it was still in RabbitMQ.
func isSuspect(event *waybill.Event) bool { return event.Headers["error"] == errNearLimit.Error() }

// mayTry leaves a mark before the team's function gets a suspect, so that it can only crash one more process.
func (r *inboxRun) mayTry(ctx context.Context, event *waybill.Event) error {
	if !isSuspect(event) || r.survived == event.ID {
		return nil
	}
	mark := r.marker("tried " + event.UID)
	if err := r.write(waybill.Suppress(ctx, "it only marks an attempt"), r.store, false, mark); err != nil {
		return err
	}
	if mark.isCopy {
		return waybill.Permanent(errCrashes)
	}
	r.survived = event.ID
	return nil
}

// revive prepares a message of the line for storing.
func (r *inboxRun) revive(ctx context.Context, event *waybill.Event) (m *inboxMessage, err error) {
	if m, err = messageOf(event); err == nil {
		err = r.mayTry(ctx, event)
	}
	if err == nil {
		collectAfter(len(m.Body))
		err = r.convert(m)
	}
	switch {
	case waybill.IsCancel(err):
		m.isCancelled = true
	case waybill.IsPermanent(err):
		r.setAside(m, forOperator, err)
	default:
		return m, err
	}
	return m, nil
}

// fireInOrder returns how many of the events it has fired. Unless that is all of them, the next one has failed or may.
func (r *inboxRun) fireInOrder(ctx context.Context, events []*waybill.Event) (done int, fault error) {
	var messages []*inboxMessage
	for n, event := range events {
		if n > 0 && isSuspect(event) { // it goes alone
			break
		}
		m, err := r.revive(ctx, event)
		if fault = err; fault != nil {
			break
		}
		messages = append(messages, m)
	}
	for size := len(messages); size > 0; size /= 2 {
		err := r.write(ctx, r.store, false, messages[:size]...)
		if err == nil {
			return size, fault
		}
		fault = err
	}
	return 0, fault
}

// giveUpIfDue hands the line's first message to the operators if it has had its time and holds up a good one.
func (r *inboxRun) giveUpIfDue(ctx context.Context, event *waybill.Event, fault error) (hasGivenUp bool, err error) {
	now, err := r.store.Now(ctx)
	if err != nil || now.Sub(event.RecordedAt) < r.times.wait {
		return false, err
	}
	if !isLocked(fault) {
		err = r.findGood(ctx, event.ID)
	}
	if !isLocked(fault) && err == nil && r.line.good > event.ID {
		err = r.confirmGood(ctx)
	}
	if isLocked(fault) || err != nil || r.line.good <= event.ID {
		r.reportStuck(event.ID, fault)
		return false, err
	}
	// The search has shown that the database works, so a failure now is the message's own.
	if done, _ := r.fireInOrder(ctx, []*waybill.Event{event}); done == 1 {
		return true, nil
	}
	m, _ := messageOf(event)
	r.setAside(m, forOperator, fmt.Errorf("later messages have overtaken it: %w", fault))
	if err := r.write(ctx, r.store, false, m); err != nil {
		return false, err
	}
	r.log.ErrorContext(ctx, "the inbox has given up on a message, so that later ones can go on", m.logged(), "error", fault)
	return true, nil
}

// findGood looks for a message after an event that could be fired. It tries all new ones, but only a few of those that
// have failed before, because a line can be long.
func (r *inboxRun) findGood(ctx context.Context, after int64) (err error) {
	l := &r.line
	l.checked = max(l.checked, after)
	if l.good > after {
		return nil
	}
	if l.checked >= l.events[len(l.events)-1] && l.hasGrown {
		all, err := r.waitingEvents(ctx, nil)
		if err != nil {
			return err
		}
		l.events, l.hasGrown = all, false
	}
	goesOn := func(from int64) bool {
		return err == nil && ctx.Err() == nil && l.good <= after && len(l.events) > 0 && from < l.events[len(l.events)-1]
	}
	for page := 2; goesOn(l.checked); page = min(4*page, inboxMessages) { // usually the very next one is good
		l.checked, err = r.searchPage(ctx, l.checked, page)
	}
	if !goesOn(l.rechecked) || l.rechecked < after {
		l.rechecked = after
	}
	if goesOn(l.rechecked) {
		l.rechecked, err = r.searchPage(ctx, l.rechecked, lineRechecks)
	}
	return cmp.Or(err, ctx.Err())
}

// confirmGood forgets the good message if it fails now. Otherwise one lucky call during an outage would make the Inbox
// give up on all messages before it.
func (r *inboxRun) confirmGood(ctx context.Context) error {
	isGood := false
	events, _, err := r.load(ctx, []int64{r.line.good})
	if err == nil && len(events) == 1 {
		isGood, err = r.isGood(ctx, events[0])
	}
	if err == nil && !isGood {
		r.line.good = 0
	}
	return err
}

// searchPage tries up to size messages after an event until one is good, and returns the event of the last bad one.
func (r *inboxRun) searchPage(ctx context.Context, after int64, size int) (checked int64, err error) {
	l := &r.line
	next, _ := slices.BinarySearch(l.events, after+1)
	events, through, err := r.load(ctx, l.events[next:min(len(l.events), next+size)])
	if err != nil {
		return after, err
	}
	for _, event := range events {
		if isGood, err := r.isGood(ctx, event); isGood || err != nil {
			if isGood {
				l.good = event.ID
			}
			return after, err
		}
		after = event.ID
	}
	return through, nil
}

// isGood returns an error if the database can't tell.
func (r *inboxRun) isGood(ctx context.Context, event *waybill.Event) (bool, error) {
	if isSuspect(event) { // it can't be tried out of turn
		return true, r.probe(ctx)
	}
	m, err := r.revive(ctx, event)
	if err != nil || m.isCancelled || m.shelf != "" {
		return false, nil
	}
	switch err := r.rehearse(ctx, m, nil); {
	case err == nil:
		return !m.isCopy, nil
	case isLocked(err):
		return false, err
	}
	return false, r.probe(ctx)
}

func (r *inboxRun) removeFromLine(ctx context.Context, events []*waybill.Event) error {
	if len(events) == 0 {
		return nil
	}
	filter := store.Filter{Receiver: r.ownReceiver(), Limit: len(events)}
	for _, event := range events {
		filter.Events = append(filter.Events, event.ID)
	}
	_, _, err := r.store.Cancel(ctx, filter)
	return err
}
