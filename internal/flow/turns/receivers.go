// Package turns applies order, limits and fairness when rows are claimed. The stores read and
// write the rows.
//
// A due row that may not start is held, and its key waits for a turn. Two invariants prevent
// stranded rows: a key with held rows has a turn request or a state, and each state has a next turn.
// All programs insert turn requests. Only a claim changes states and deletes turn requests, under the receiver's lock.
//
// Suppose that each key may have 2 runs at once, that acme has rows 1 to 100, and that bolt has row 101:
//
//  1. The claim reads the turn requests, the keys whose turn has come, and the due rows that aren't held. In this case,
//     that is all 101 rows.
//  2. It counts each key's current runs, of which there are none yet. It does that by reading the claimed rows, because
//     a counter would stay too high whenever a worker is killed.
//  3. It claims one row from each key in rotation, as far as the limits allow: rows 1, 101 and 2. So bolt doesn't have
//     to wait for the backlog of acme.
//  4. It holds rows 3 to 100, and writes each key's next turn. Both keys are now waiting for a run to end, so that turn
//     is set to 5 seconds from now, in case a request gets lost.
//
// When row 1 succeeds, its ack inserts a turn request. So acme gets its turn right away, and the next claim picks up
// row 3.
//
// receivers.go divides a claim among receivers, claim.go serves the keys of one, and claim_states.go stores their
// states. key.go decides about one key, latest.go replaces its older rows, and expiry.go drops its expired ones.
// shared.go applies a rate that several receivers share, and deferred_tasks.go lets Asynq's tasks pass
// those that keep deferring. tables.go has what a store must read and write for that.
package turns

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/lanes"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store"
)

const (
	// knownFor is how long a process claims for a receiver without reading its rules again. Relays
	// read them with their lanes each second.
	knownFor = 1200 * time.Millisecond
	// A relay confirms its declaration, because processes of two releases can differ during a deploy.
	// Another relay replaces it at its start, or when it is no longer confirmed.
	confirmEvery = 20 * time.Second
	confirmedFor = 3 * confirmEvery
)

// Store is what a claim needs from a store.
type Store interface {
	Tables() sqldb.Tables
	// Peek reads without locks. It may leave out turns beyond flowrows.Horizon.
	Peek(receivers []string) (Peek, error)
	// Declare writes the declared rules. It changes changed_at only if they differ.
	Declare(receiver, rules string) error
	// CopySettings gives a renamed receiver the limits and the paused keys of its former name, unless it has its own.
	CopySettings(former, receiver string) error
	// ForgetNewestEvents deletes the rows of newest events that were written before the oldest event, because no
	// delivery can be older than those.
	ForgetNewestEvents() error
	// ForgetPauses deletes the rows of keys that have an expired pause and no limit. Any row of a key makes its
	// receiver take turns.
	ForgetPauses(receiver string) error
	// Turn calls f in a transaction, which Tables.Write commits.
	Turn(request store.ClaimRequest, receiver string, f func(Tables) error) error
	// Plain claims the oldest due rows.
	Plain(store.ClaimRequest) ([]store.Claimed, error)
}

// Peek has the rules and the next work of receivers.
type Peek struct {
	Rules []flowrows.RuleRow // see flowrows.RulesOf
	Next  []Next             // one for each receiver
}

// FirstPending returns when the first pending row of each receiver is due. It leaves out rows that wait for a turn.
func (p Peek) FirstPending() (all []lanes.Next) {
	for _, n := range p.Next {
		if !n.pending.IsZero() {
			all = append(all, lanes.NextTurn(n.receiver, n.pending, n.now, false))
		}
	}
	return all
}

// Next is the first work of a receiver. Times are zero if there is none.
type Next struct {
	receiver                    string
	now, pending, request, turn time.Time
	own                         flowrows.State
}

// ScanNext reads the receiver, the time, the times of the first pending row, turn request and turn, and then the
// written_at and state of the receiver's own row.
func ScanNext(r scan.Row, n *Next) error {
	var text []byte
	err := r.Scan(&n.receiver, scan.Time(&n.now), scan.Time(&n.pending), scan.Time(&n.request), scan.Time(&n.turn),
		scan.Time(&n.own.WrittenAt), &text)
	n.own.Decode(text)
	return err
}

// Receivers remembers which receivers of a store take turns. The others cost no further statement.
//
// Operators can give any receiver a limit at any time, and reading the rules in each claim would slow down all
// programs. So relays read them with their lanes, and pass them to Learn. Claims of the second in between can
// miss a new limit. The first claim with the new rules therefore counts the claimed rows again.
type Receivers struct {
	Registry *waybill.Registry
	Log      *slog.Logger

	mu     sync.Mutex
	known  map[string]*receiver
	claims int // so far; it rotates the receivers
}

type receiver struct {
	readAt   time.Time
	rules    flowrows.Rules
	next     Next
	declared *flow.Rules // by this process; those of a stock relay change with a deploy
	plain    bool        // this process has claimed rows without turns
	recount  bool        // and now the receiver has rules, which do not count these rows yet

	foundBusy bool // see FoundSharedRateBusy

	pausesForgottenAt time.Time // by the database's clock
}

// Learn stores a peek at receivers. It returns when those with turns have work.
func (rs *Receivers) Learn(names []string, peek Peek) (due []lanes.Next) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	readAt := time.Now()
	rows := flowrows.ByReceiver(peek.Rules)
	next := map[string]Next{}
	for _, n := range peek.Next {
		next[n.receiver] = n
	}
	for _, name := range names {
		r := rs.receiver(name)
		r.readAt = readAt
		r.rules = flowrows.RulesOf(rows[name])
		r.next = next[name]
		if r.plain && !r.rules.None() {
			r.plain, r.recount = false, true
		}
		if rs.mustDeclare(name, r) {
			differs := flow.Declared(rs.Registry.Receiver(name)) != r.rules.Declared
			due = append(due, lanes.NextTurn(name, readAt, readAt, differs))
		} else if r.mustForgetPauses() {
			due = append(due, lanes.NextTurn(name, readAt, readAt, r.changed()))
		} else if at := r.workAt(r.rules.Keyed); !at.IsZero() {
			due = append(due, lanes.NextTurn(name, at, r.next.now, r.changed()))
		}
	}
	return due
}

// Forget makes the next claim read all rules.
func (rs *Receivers) Forget() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.known {
		r.readAt = time.Time{}
	}
}

func (rs *Receivers) receiver(name string) *receiver {
	if rs.known[name] == nil {
		if rs.known == nil {
			rs.known = map[string]*receiver{}
		}
		rs.known[name] = &receiver{}
	}
	return rs.known[name]
}

// mustDeclare reports whether to write this process's rules for a receiver.
//
// Relays confirm their rules only when they claim. So after a pause or an outage longer than confirmedFor, a relay
// without the order can replace them. A relay with the order restores them at its next claim.
func (rs *Receivers) mustDeclare(name string, r *receiver) bool {
	declaration := rs.Registry.Receiver(name)
	own := flow.Declared(declaration)
	age := r.next.now.Sub(r.rules.SeenAt).Abs()
	switch {
	case declaration == nil:
		return false
	case own == r.rules.Declared:
		if r.declared == nil || *r.declared != own {
			r.declared = new(own)
		}
		return own != flow.Rules{} && age >= confirmEvery
	}
	other := r.rules.Declared
	if other == (flow.Rules{}) || age >= confirmedFor || own.IsStricter(other) {
		return true
	}
	// The last start wins. But an old process that restarts during a deploy must not end the order.
	return (r.declared == nil || *r.declared != own) && !other.IsStricter(own)
}

// mustForgetPauses reports whether to look for expired pauses of keys.
func (r *receiver) mustForgetPauses() bool {
	return r.rules.PerKeySettings && r.next.now.Sub(r.pausesForgottenAt).Abs() >= confirmEvery
}

// changed reports whether no claim has applied the rules yet.
func (r *receiver) changed() bool { return r.recount || !r.next.own.ChangedAt.Equal(r.rules.ChangedAt) }

// workAt returns when a turn claim has work, by the database's clock. Zero is never.
func (r *receiver) workAt(keyed bool) time.Time {
	n := r.next
	if !n.request.IsZero() || r.changed() || isAhead(n.own.WrittenAt, n.now) {
		return n.now
	}
	at := n.turn
	if !keyed && !r.rules.None() {
		at = clock.EarliestSet(at, n.pending)
	}
	notBefore := n.own.NotBefore
	if len(n.own.Claimed) > 0 && !notBefore.IsZero() { // a release frees the limit, and leaves no turn request
		notBefore = clock.EarliestSet(notBefore, n.own.WrittenAt.Add(flowrows.Horizon))
	}
	if !at.IsZero() {
		at = clock.Latest(at, notBefore)
	}
	if keyed {
		at = clock.EarliestSet(at, n.pending)
	}
	return at
}

// HasTargets reports whether a receiver's targets take turns without a declaration. The targets
// of an Outbox are only the types of its tasks.
func (rs *Receivers) HasTargets(name string) bool {
	declared := rs.Registry.Receiver(name)
	if declared == nil || declared.Targets == nil {
		return false
	}
	return declared.Flow != nil || !rs.Registry.Lanes()[declared.Lane].External
}

// Claim is store.Store.Claim for due rows. The receivers with turns, and all others together, get
// equal parts of the limit. With an error it also returns the rows that it has claimed. inTx means that the caller
// commits the claim.
func (rs *Receivers) Claim(s Store, request store.ClaimRequest, inTx bool) (all []store.Claimed, err error) {
	if err := rs.refresh(s, request); err != nil {
		return nil, err
	}
	again := func(after time.Duration) {
		if request.Again != nil {
			request.Again(after)
		}
	}
	parts := rs.divide(s, request, inTx, again)
	left := request.Limit
	for i, part := range parts {
		if left <= 0 {
			break
		}
		partsLeft := len(parts) - i
		rows, failed := part((left + partsLeft - 1) / partsLeft)
		all = append(all, rows...)
		err = errors.Join(err, failed)
		for _, row := range rows {
			if !row.TooLate || !dropsInBulk(request, row.Receiver, inTx) {
				left--
			}
		}
	}
	return all, err
}

// refresh peeks at the receivers that take turns or are not known, and declares their rules.
func (rs *Receivers) refresh(s Store, request store.ClaimRequest) error {
	rs.mu.Lock()
	names := slices.DeleteFunc(slices.Clone(request.Receivers), func(name string) bool {
		r := rs.receiver(name)
		isPlain := r.rules.None() && !rs.isKeyed(name, request)
		return isPlain && time.Since(r.readAt) < knownFor && r.workAt(!isPlain).IsZero() && !rs.mustDeclare(name, r)
	})
	rs.mu.Unlock()
	if err := rs.peek(s, names); err != nil {
		return err
	}
	rs.forgetPauses(s, names)
	written, err := rs.declare(s, slices.Clone(names))
	if err != nil {
		return err
	}
	renamed, err := rs.followRenames(s, names)
	if err != nil {
		return err
	}
	return rs.peek(s, append(written, renamed...))
}

// followRenames copies what operators have set before a rename, and returns the receivers that have got it. Later
// settings are written for all names.
func (rs *Receivers) followRenames(s Store, names []string) (renamed []string, err error) {
	for _, former := range names {
		declared := rs.Registry.Receiver(former)
		if declared == nil || declared.RenamedTo() == "" {
			continue
		}
		rs.mu.Lock()
		lacks := rs.receiver(former).rules.Touched && !rs.receiver(declared.RenamedTo()).rules.Touched
		rs.mu.Unlock()
		if !lacks {
			continue
		}
		if err := s.CopySettings(former, declared.RenamedTo()); err != nil {
			return nil, fmt.Errorf("copy the limits of receiver %s to its new name: %w", former, err)
		}
		renamed = append(renamed, declared.RenamedTo())
	}
	return renamed, nil
}

func (rs *Receivers) peek(s Store, names []string) error {
	if len(names) == 0 {
		return nil
	}
	peek, err := s.Peek(names)
	if err != nil {
		return fmt.Errorf("read the limits of %d receivers: %w", len(names), err)
	}
	rs.Learn(names, peek)
	return nil
}

// forgetPauses only logs a failure, because an expired pause stops no delivery.
func (rs *Receivers) forgetPauses(s Store, names []string) {
	var due []string
	rs.mu.Lock()
	for _, name := range names {
		if r := rs.receiver(name); r.mustForgetPauses() {
			r.pausesForgottenAt = r.next.now
			due = append(due, name)
		}
	}
	rs.mu.Unlock()
	for _, name := range due {
		if err := s.ForgetPauses(name); err != nil {
			rs.Log.Warn("expired pauses were not deleted from table flow, trying again later",
				"receiver", name, "error", err)
		}
	}
}

// declare returns the receivers for which it has written rules.
func (rs *Receivers) declare(s Store, names []string) ([]string, error) {
	rs.mu.Lock()
	names = slices.DeleteFunc(names, func(name string) bool { return !rs.mustDeclare(name, rs.receiver(name)) })
	rs.mu.Unlock()
	for _, name := range names {
		own := flow.Declared(rs.Registry.Receiver(name))
		if err := s.Declare(name, flowrows.EncodeDeclared(own)); err != nil {
			return nil, fmt.Errorf("write the limits of receiver %s: %w", name, err)
		}
		if !own.Latest {
			continue
		}
		if err := s.ForgetNewestEvents(); err != nil {
			rs.Log.Warn("old rows of table flow_key were not deleted, trying again later", "error", err)
		}
	}
	return names, nil
}

func (rs *Receivers) isKeyed(name string, request store.ClaimRequest) bool {
	return rs.receiver(name).rules.Keyed || (request.Slots > 0 && rs.HasTargets(name))
}

// part claims up to limit rows for some receivers.
type part func(limit int) ([]store.Claimed, error)

// divide returns the parts that have work now.
func (rs *Receivers) divide(s Store, request store.ClaimRequest, inTx bool, again func(time.Duration)) (parts []part) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	plain := request
	plain.Receivers = nil
	for _, name := range request.Receivers {
		r := rs.receiver(name)
		keyed := rs.isKeyed(name, request)
		r.plain = !keyed && r.rules.None()
		if r.plain {
			plain.Receivers = append(plain.Receivers, name)
		}
		switch at := r.workAt(keyed); {
		case at.IsZero():
		case at.After(r.next.now):
			again(at.Sub(r.next.now))
		default:
			c := claim{receiver: name, log: rs.Log, slots: request.Slots, keyed: keyed, recount: r.recount}
			c.once = request.Once
			if declared := rs.Registry.Receiver(name); declared != nil {
				c.declared, c.minTimeLeft = *declared, request.MinTimeLeft[name]
				c.inBulk = dropsInBulk(request, name, inTx)
			}
			parts = append(parts, func(limit int) ([]store.Claimed, error) {
				c.limit = limit
				return rs.turn(s, request, name, c, again)
			})
		}
	}
	if len(plain.Receivers) > 0 {
		parts = append(parts, func(limit int) ([]store.Claimed, error) {
			plain.Limit = limit
			rows, err := s.Plain(plain)
			if len(rows) == limit && limit < request.Limit {
				again(0)
			}
			return rows, err
		})
	}
	rs.claims++
	if len(parts) < 2 {
		return parts
	}
	first := rs.claims % len(parts)
	return slices.Concat(parts[first:], parts[:first])
}

// turn runs the claim of one receiver in a transaction.
func (rs *Receivers) turn(
	s Store, request store.ClaimRequest, name string, c claim, again func(time.Duration),
) (rows []store.Claimed, err error) {
	more := false
	err = s.Turn(request, name, func(tables Tables) (err error) {
		c.tables, c.db = tables, s.Tables()
		c.log = c.log.With("receiver", name)
		rows, more, err = c.run()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("claim rows of receiver %s: %w", name, err)
	}
	if c.recount && c.changes.Wake != nil {
		rs.mu.Lock()
		rs.receiver(name).recount = false
		rs.mu.Unlock()
	}
	if c.foundBusy {
		rs.mu.Lock()
		rs.receiver(name).foundBusy = true
		rs.mu.Unlock()
	}
	if more {
		again(0)
	} else {
		again(shortestWait) // the next peek finds the next turn
	}
	return rows, nil
}
