package amqp

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"
)

// Which messages share a line depends on what selects their queues, but AMQP doesn't reveal the type of an exchange. If
// headers always counted, a request id would give each message its own line, and the order would be lost. If they never
// counted, one mistyped header would stop a headers exchange.
//
// So messages with the same key share a line until RabbitMQ shows that their headers matter. Each time it has returned
// the first message, some later ones with other headers are published right after it, as a trial. If one finds a queue,
// then either the headers matter, or someone has just bound that queue. The next probe of the first message tells which.

// scope says which of an exchange's messages share a line.
type scope int

const (
	byKey      scope = iota
	bySelector       // like byKey, but messages without a key go by their headers
	byHeaders        // the key and the headers
	byExchange       // all of them, from when the exchange is missing until its line is empty, or fails in another way
)

// address identifies the line of a message in each scope.
type address [byExchange + 1]routeID

func (d *delivery) address() address {
	id := func(s scope, values ...any) routeID {
		return routeID(maphash.Comparable(routeSeed, [...]any{s, d.exchange, fmt.Sprintf("%q", values)}))
	}
	key := id(byKey, d.UserId, d.key, d.Headers["CC"], d.Headers["BCC"])
	a := address{key, key, id(byHeaders, d.UserId, d.key, d.Event.Headers["headers"]), id(byExchange)}
	if d.key == "" {
		a[bySelector] = a[byHeaders]
	}
	return a
}

func (ls *lines) scopeOf(a address) scope {
	if ls.byRoute[a[byExchange]] != nil {
		return byExchange
	}
	return ls.scopes[a[byExchange]]
}

// adaptScope applies what the failure of a message says about its exchange.
func (ls *lines) adaptScope(d *delivery) {
	a, l := d.address(), ls.join(d)
	wanted := ls.scopes[a[byExchange]]
	switch {
	case d.noExchange != nil:
		wanted = byExchange
	case d.outcome == returned && l.wasOvertaken && l.ahead(d) == 0:
		wanted = byHeaders
	case d.outcome != returned && d.key == "": // a trial would be too costly, because it could block the channel
		wanted = max(wanted, bySelector)
	}
	if wanted != ls.scopeOf(a) {
		ls.regroup(a[byExchange], wanted)
	}
}

// regroup sorts the waiting messages of an exchange into the lines of another scope.
func (ls *lines) regroup(exchange routeID, to scope) {
	addresses, byFirst := map[int64]address{}, map[int64]*line{}
	for route, l := range ls.byRoute {
		if l.first()[byExchange] == exchange {
			maps.Copy(addresses, l.addresses)
			byFirst[l.ids[0]] = l
			delete(ls.byRoute, route)
		}
	}
	if to == bySelector || to == byHeaders {
		ls.scopes[exchange] = to
	}
	for _, id := range slices.Sorted(maps.Keys(addresses)) {
		l := ls.add(addresses[id][to], id, addresses[id])
		if old := byFirst[id]; len(l.ids) == 1 && old != nil {
			l.progress = old.progress
		} else if len(l.ids) == 1 {
			l.hasMoved = true
		}
	}
}

// trials is the state of a line's trials.
type trials struct {
	needsTrials  bool           // the first message may have been returned because of its headers
	hasUntried   bool           // so the next trial shouldn't wait for the backoff
	nextTrialAt  time.Time      // at the earliest
	triedUntil   int64          // the delivery after which the next trial goes on
	onTrial      map[int64]bool // the deliveries that were made due for it
	wasOvertaken bool           // RabbitMQ hasn't returned one of them
}

// mayTry reports whether the line of d can have messages whose headers select other queues.
func (ls *lines) mayTry(d *delivery) bool {
	s := ls.scopeOf(d.address())
	return d.exchange != "" && (s == byKey || s == bySelector)
}

// pickTrial chooses the next messages that are the first with their headers. They leave room for others in a claim.
func (l *line) pickTrial() {
	seen := map[routeID]bool{l.first()[byHeaders]: true}
	l.onTrial, l.hasUntried = map[int64]bool{}, false
	for _, id := range l.ids {
		headers := l.addresses[id][byHeaders]
		if !seen[headers] && id > l.triedUntil {
			if l.hasUntried = len(l.onTrial) == batchSize/2; l.hasUntried {
				return
			}
			l.onTrial[id], l.triedUntil = true, id
		}
		seen[headers] = true
	}
	l.triedUntil = 0
}

// sendTrial publishes the messages that are on trial behind first, which RabbitMQ has just returned. Those that it
// returns too go on waiting, and use up no attempt.
func (s *sender) sendTrial(ctx context.Context, first *delivery, later []*delivery) error {
	l := s.lines.of(first)
	if l.ahead(first) > 0 {
		return nil
	}
	var batch []*delivery
	seen := map[returnID]bool{}
	for _, d := range later {
		isSafe := !d.suspect && !s.routes.harmful(d) && !s.routes.size.excludes(d)
		if l.onTrial[d.ID] && d.err == nil && d.outcome == unsent && isSafe && !seen[d.returnID()] {
			batch, seen[d.returnID()] = append(batch, d), true
		}
	}
	if len(batch) == 0 {
		return nil
	}
	err := s.sendBatch(ctx, batch)
	for _, d := range batch {
		switch {
		case d.holdsRoute:
			d.outcome, d.err, d.holdsRoute = unsent, nil, false
		case err == nil && d.outcome != returned && d.outcome != unsent:
			l.wasOvertaken = true
			s.lines.tendBy(l, time.Now())
		}
	}
	return err
}
