package turns

import (
	"log/slog"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/store"
)

const (
	// inboxSize is how many ordinary rows, and how many turn requests, one claim sorts into their keys.
	inboxSize = 1000
	// newestSize is how many more it reads from the end of a longer list. So a new key does not wait
	// until the backlog of another is sorted.
	newestSize = 100
	// fewestLooks is how many keys a claim with little room looks at, because some have no rows.
	fewestLooks = 16
)

var everyReason = []flow.Reason{
	flow.Turn, flow.Running, flow.Order, flow.Failed, flow.Concurrency, flow.Rate, flow.Deferred, flow.Share,
	flow.Paused, flowrows.Idle,
}

// claim is one transaction for one receiver.
//
// A claim of the oldest due rows would have to skip the backlog of each key that may not run, again and again.
// So a claim holds such rows, which moves them out of its way, and keeps a state for each key with its next
// turn. It reads its inbox, looks at the keys with the oldest turns, takes one row of each in turn, and writes
// all changes at once. It counts running rows by reading them, because a counter would leak when a worker is killed.
type claim struct {
	receiver string
	declared waybill.Receiver // by this program; zero if it has none
	tables   Tables
	db       sqldb.Tables // only selects the SQL of a shared rate
	log      *slog.Logger
	limit    int
	slots    int  // see store.ClaimRequest
	once     bool // see store.ClaimRequest
	keyed    bool // even without rules
	recount  bool // this process has claimed rows without the rules

	minTimeLeft time.Duration // see store.ClaimRequest
	tooLate     []int64       // among the chosen rows
	inBulk      bool          // see expiry.go
	dropped     []int64       // claimed in bulk, in addition to the chosen rows
	mustDrop    []int64       // those of them that could still run, out of order, if they were left behind

	*Inbox
	rules   flowrows.Rules
	all     allowance // of the receiver
	keys    []*key
	byKey   map[stored.Key]*key
	changes Changes
	more    bool // a further claim has work at once

	sharedRate string // its name, if the receiver has one
	foundBusy  bool   // another member had its lock

	replacements, replaced int // how many were tried, and how many rows they have cancelled
}

// run returns the claimed rows, and whether to claim again at once.
func (c *claim) run() (rows []store.Claimed, more bool, err error) {
	pending := 0
	if c.keyed {
		pending = inboxSize
	}
	c.Inbox, err = c.tables.Begin(pending, inboxSize, c.looks(c.limit)+1)
	if err != nil || c.Inbox == nil {
		return nil, false, err
	}
	c.rules = flowrows.RulesOf(c.Rules)
	c.byKey = map[stored.Key]*key{}
	if c.rules.Keyed && !c.keyed { // they have changed since the peek
		return nil, false, nil
	}
	own := flowrows.State{Key: stored.OwnKey}
	if len(c.Own) > 0 {
		own = c.Own[0]
	}
	c.all = allowance{State: &own, once: c.once, now: c.Now, maxAge: c.declared.ExpiresAfter - c.minTimeLeft}
	c.all.setLimit(c.rules.Limit)
	if locked, err := c.lockShared(); err != nil || !locked {
		return nil, false, err
	}
	if c.recount || !own.ChangedAt.Equal(c.rules.ChangedAt) {
		err = c.applyRules()
	} else {
		err = c.serve()
	}
	if err != nil {
		return nil, false, err
	}
	if isAhead(own.WrittenAt, c.Now) { // the turns of keys can be as far ahead
		c.more = true
		c.changes.Wake = everyReason
	}
	c.keepOwn()
	c.keepBalances()
	c.changes.Claim = append(c.changes.Claim, c.dropped...)
	rows, held, err := c.tables.Write(c.changes)
	if err == nil {
		err = c.markTooLate(rows)
	}
	locked := len(rows)+held+c.replaced == 0 && len(c.changes.Claim)+len(c.changes.Hold)+c.replacements > 0
	return rows, c.more && !locked, err
}

// applyRules makes new rules take effect. It releases the queued rows, and counts the running ones. The
// next claim finds the released rows among the counted ones, and frees their rate.
func (c *claim) applyRules() error {
	c.more = true
	c.changes.Wake = []flow.Reason{flow.Concurrency, flow.Rate, flow.Share, flow.Paused}
	if c.all.Blocks != c.rules.Blocks() {
		c.changes.Wake = append(c.changes.Wake, flow.Failed, flow.Order)
	}
	c.all.ChangedAt = c.rules.ChangedAt
	c.all.Blocks = c.rules.Blocks()
	if c.rules.None() {
		return nil
	}
	found, err := c.tables.Read(Query{Claimed: true})
	if err != nil {
		return err
	}
	var keys []stored.Key
	for _, row := range found.Claimed {
		keys = append(keys, row.Key)
	}
	if _, err := c.load(keys, nil); err != nil {
		return err
	}
	for _, row := range found.Claimed {
		if row.Status == waybill.Queued {
			c.changes.Release = append(c.changes.Release, row.ID)
		}
		c.all.include(row.ID) // a worker can take it before the release
		if k := c.byKey[row.Key]; c.rules.Keyed && row.Key != unkeyed {
			k.include(row.ID)
			k.wake()
			if c.rules.Ordered && k.Head == 0 && row.Status == waybill.Running {
				k.Head = row.ID
			}
		}
	}
	c.keepTouched(c.keys)
	return nil
}

// serve sorts the inbox into the keys, and claims rows of those that have the oldest turns.
func (c *claim) serve() error {
	sorted, err := c.readInbox()
	if err != nil {
		return err
	}
	room := min(c.limit, c.all.room())
	// An earlier row of any key may still be among the ordinary ones. But no row passes a head that has to run again, and
	// after an outage the ordinary rows are such heads.
	onlyHeads := c.rules.Ordered && !sorted
	looked, waiting := c.dueKeys(room, onlyHeads)
	if err := c.look(looked, room); err != nil {
		return err
	}
	served := slices.DeleteFunc(slices.Clone(looked), func(k *key) bool { return onlyHeads && !k.repeatsHead() })
	if err := c.dropExpired(served); err != nil {
		return err
	}
	c.choose(served, room)
	if err := c.chooseOldest(room - len(c.changes.Claim)); err != nil {
		return err
	}
	for _, k := range looked {
		c.keep(k)
	}
	c.keepTouched(waiting)
	c.holdPending()
	turnsLeft := len(waiting) > 0 || slices.ContainsFunc(looked, func(k *key) bool { return k.Waits == flow.Turn })
	if len(c.changes.Claim) == c.limit || (turnsLeft && c.all.room() > 0) {
		c.more = true
	}
	return c.reserveIfNeeded(turnsLeft)
}

// looks returns how many keys a claim with that much room looks at.
func (c *claim) looks(room int) int {
	if c.inBulk {
		return max(room, looksInBulk)
	}
	return max(room, fewestLooks)
}

// dueKeys divides the keys with a due turn into those that this claim looks at, and the rest.
func (c *claim) dueKeys(room int, onlyHeads bool) (looked, waiting []*key) {
	due := slices.DeleteFunc(slices.Clone(c.keys), func(k *key) bool {
		return k.TurnAt.IsZero() || k.TurnAt.After(c.Now)
	})
	slices.SortStableFunc(due, func(a, b *key) int { return a.TurnAt.Compare(b.TurnAt) })
	places := c.looks(room)
	for _, k := range due {
		isNext := room > 0 && places > 0 && (!onlyHeads || k.hasDueHead())
		if isNext {
			places--
		}
		mustRelease := k.isDeferred() && len(k.Claimed) > 0 // only a look releases its queued rows
		if isNext || mustRelease || c.mayHaveToMakeWay(k) {
			looked = append(looked, k)
		} else {
			waiting = append(waiting, k)
		}
	}
	return looked, waiting
}

// readInbox loads the keys that have work. It reports whether it has read all ordinary rows.
func (c *claim) readInbox() (sorted bool, err error) {
	sorted = len(c.Pending) < inboxSize
	c.changes.ReadUntil = c.Now
	if !sorted {
		c.changes.ReadUntil = c.Pending[0].At
	}
	if len(c.Requests) == inboxSize {
		c.changes.ReadUntil = clock.EarliestSet(c.changes.ReadUntil, c.Requests[0].At)
	}
	c.more = !sorted || len(c.Requests) == inboxSize
	if c.more && c.keyed {
		if err := c.readNewest(); err != nil {
			return false, err
		}
	}
	if c.rules.Latest {
		if err := c.replaceOutdated(); err != nil {
			return false, err
		}
	}
	var keys []stored.Key
	for _, request := range c.Requests {
		keys = append(keys, request.Key)
	}
	for _, row := range c.Pending {
		keys = append(keys, row.Key)
	}
	rows, err := c.load(keys, c.all.Claimed)
	if err != nil {
		return false, err
	}
	c.all.count(rows)
	c.changes.Requests = c.Requests
	c.changes.AllRequests = len(c.Requests) < inboxSize
	for _, request := range c.Requests {
		if k := c.byKey[request.Key]; k != nil && (k.stored != nil || request.FirstID != nil) {
			k.apply(request)
		}
	}
	for _, row := range c.Pending {
		k := c.byKey[row.Key]
		k.wake()
		k.From = min(k.From, row.ID)
		k.pending = append(k.pending, row)
	}
	warnOfUndeclaredFlow(c.log, c.rules, c.Requests)
	if k := c.byKey[unkeyed]; k != nil && len(k.pending) > 0 && c.rules.Ordered {
		c.log.Warn("deliveries of an ordered receiver have no key, so they run in any order: "+
			"declare the key in all programs that fire",
			"deliveries", len(k.pending), "delivery_id", k.pending[0].ID)
	}
	return sorted, nil
}

func (c *claim) readNewest() error {
	found, err := c.tables.Read(Query{Newest: newestSize})
	for _, row := range found.Pending {
		if !slices.ContainsFunc(c.Pending, func(had Row) bool { return had.ID == row.ID }) {
			c.Pending = append(c.Pending, row)
		}
	}
	c.Requests = append(c.Requests, found.Requests...) // a turn request can be applied twice
	return err
}

// load adds the keys with a due turn, and further ones. It returns the deliveries with these ids.
func (c *claim) load(further []stored.Key, ids []int64) (map[int64]Row, error) {
	query := Query{IDs: ids}
	add := func(state flowrows.State) *key {
		k := &key{allowance: allowance{State: &state, once: c.once, now: c.Now, maxAge: c.all.maxAge}, all: &c.all, hasTasks: c.hasTasks()}
		c.keys = append(c.keys, k)
		c.byKey[state.Key] = k
		return k
	}
	for _, state := range c.Turns {
		add(state).stored = &state
	}
	for _, key := range further {
		if key != stored.OwnKey && c.byKey[key] == nil {
			add(flowrows.State{Key: key})
			query.States = append(query.States, key)
		}
	}
	found, err := c.tables.Read(query)
	for _, state := range found.States {
		k := c.byKey[state.Key]
		*k.State = state
		k.stored = &state
	}
	for _, k := range c.keys {
		k.Deferred = k.corrected(k.Deferred, k.WrittenAt)
	}
	return byID(found.Rows), err
}

func byID(rows []Row) map[int64]Row {
	all := make(map[int64]Row, len(rows))
	for _, row := range rows {
		all[row.ID] = row
	}
	return all
}

func byKey(rows []Row) map[stored.Key][]Row {
	all := map[stored.Key][]Row{}
	for _, row := range rows {
		all[row.Key] = append(all[row.Key], row)
	}
	return all
}

// look reads the rows of keys. It reads more than their equal parts, because some keys use less.
func (c *claim) look(keys []*key, room int) error {
	if len(keys) == 0 {
		return nil
	}
	query := Query{PerKey: min(room, 2*room/len(keys)+1) + 1, Settings: c.rules.PerKeySettings}
	if c.rules.Ordered && c.byKey[unkeyed] == nil {
		query.PerKey = 1
	}
	if c.rules.Latest {
		query.PerKey = max(query.PerKey, firstRead)
	}
	for _, k := range keys {
		query.Held = append(query.Held, k.from())
		query.IDs = append(query.IDs, k.Claimed...)
		if k.Head != 0 && !slices.Contains(k.Claimed, k.Head) {
			query.IDs = append(query.IDs, k.Head)
		}
	}
	found, err := c.readWithBalances(query, keys)
	if err != nil {
		return err
	}
	rows := byID(found.Rows)
	held := byKey(found.Held)
	for _, row := range found.Settings {
		c.byKey[row.Key].setting = row.Setting()
	}
	for _, k := range keys {
		k.noteRead(held[k.Key], query.PerKey)
		k.look(c.rules, c.slots, rows, held[k.Key])
		c.changes.Release = append(c.changes.Release, k.surplus()...)
	}
	if c.rules.Latest {
		return c.replaceOlder(keys, rows, held, query.PerKey)
	}
	return nil
}

// choose takes one row of each key in turn.
func (c *claim) choose(keys []*key, room int) {
	line := slices.Clone(keys)
	for len(line) > 0 && len(c.changes.Claim) < room {
		k := line[0]
		line = line[1:]
		if !k.ready() {
			continue
		}
		if c.rules.Latest && k.ordered {
			c.keepNewestEvent(k.next[0])
		}
		c.add(k.take())
		line = append(line, k)
	}
}

// chooseOldest takes the rows of a receiver without keys, which are never held.
func (c *claim) chooseOldest(room int) error {
	if c.keyed {
		return nil
	}
	if room == 0 || c.rules.None() {
		c.changes.ReadUntil = time.Time{}
		return nil
	}
	if c.inBulk {
		return c.chooseOldestInTime(room)
	}
	found, err := c.tables.Read(Query{Oldest: room})
	isInTime := func(row Row) bool { return !c.all.isTooLate(row, c.Now) }
	if len(found.Pending) == room && !slices.ContainsFunc(found.Pending, isInTime) {
		// A small limit must not slow down the way through a stale backlog.
		found, err = c.tables.Read(Query{Oldest: c.limit - len(c.changes.Claim)})
		if first := slices.IndexFunc(found.Pending, isInTime); first >= 0 {
			found.Pending = found.Pending[:first]
		}
	}
	for _, row := range found.Pending {
		c.add(row)
		c.changes.ReadUntil = clock.EarliestSet(c.changes.ReadUntil, row.At)
	}
	return err
}

func (c *claim) add(row Row) {
	c.changes.Claim = append(c.changes.Claim, row.ID)
	c.all.spend(row)
	if c.all.isTooLate(row, c.Now) {
		c.tooLate = append(c.tooLate, row.ID)
		c.more = true // its rate is left
	}
}

func (c *claim) holdPending() {
	claimed := make(map[int64]bool, len(c.changes.Claim))
	for _, id := range slices.Concat(c.changes.Claim, c.dropped) {
		claimed[id] = true
	}
	for _, row := range c.Pending {
		if dueAt, makesWay := c.byKey[row.Key].detours[row.ID]; makesWay {
			c.changes.Hold = append(c.changes.Hold, From{stored.Key(dueAt.UnixMicro()), row.ID})
		} else if !claimed[row.ID] {
			c.changes.Hold = append(c.changes.Hold, From{row.Key, row.ID})
		}
	}
}
