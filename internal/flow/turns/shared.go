package turns

import (
	"math"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow/flowrows"
	"github.com/waybill-go/waybill/internal/flow/limit"
	"github.com/waybill-go/waybill/internal/flow/sharedrate"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// Receivers that share a rate are its members, and spend their runs from one balance. They can have different relays, so
// the quickest would get every run, and a waiting list would have to guess when a relay is gone. Instead, a member that
// finds the balance empty reserves its next runs. That makes the balance negative, so the next member's reservation is due
// later. Nobody wakes anybody, and a member that never returns costs the others one reservation. Each key does the same
// with its own balance.
//
// A member also keeps applying the limit to itself. So its queued and reserved runs together are at most one burst, and
// a lane without workers stops reserving. That gives the bound: in any period, the members can only start what the rate
// adds, one burst from the balance, and one burst each.

// balance is a shared rate during a claim.
type balance struct {
	sharedrate.Balance
	changed bool
}

// balancesOf returns the balance of each key. One without a row has more than any burst, until it is refilled.
func balancesOf(keys []stored.Key, rows []sharedrate.Balance) map[stored.Key]*balance {
	all := make(map[stored.Key]*balance, len(keys))
	for _, key := range keys {
		all[key] = &balance{Balance: sharedrate.Balance{Key: key, Free: math.MaxInt32}}
	}
	for _, row := range rows {
		all[row.Key].Balance = row
	}
	return all
}

// refill moves the balance to the present.
func (b *balance) refill(now time.Time, l limit.Limit) {
	elapsed := max(now.Sub(b.At), 0)
	b.Free += elapsed.Seconds() * l.Rate
	b.At = clock.Latest(b.At, now)
	if !b.FullAt.After(now) { // the debt was paid off, at a rate that may have been lowered since
		b.Free = max(b.Free, 0)
	}
	b.Free = min(b.Free, float64(l.AtOnce()))
}

func (b *balance) take(runs int) {
	b.Free -= float64(runs)
	b.changed = true
}

func (b *balance) giveBack(runs int) {
	if runs > 0 {
		b.Free += float64(runs)
		b.changed = true
	}
}

// lockShared reports false if the claim of another member has the lock.
//
// It goes by the stored name, because a relay applies the stored rates even if it was started before they were shared.
func (c *claim) lockShared() (locked bool, err error) {
	c.sharedRate = c.rules.SharedRate
	if c.sharedRate == "" {
		return true, nil
	}
	var rows []sharedrate.Balance
	whole := []stored.Key{stored.OwnKey}
	read := sharedrate.Read(c.db, &rows, c.sharedRate, whole)
	locked, err = c.tables.LockShared(c.sharedRate, read)
	c.all.shared = balancesOf(whole, rows)[stored.OwnKey]
	c.foundBusy = !locked
	return locked, err
}

// FoundSharedRateBusy implements the method of store.Store.
func (rs *Receivers) FoundSharedRateBusy(names []string) (busy bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, name := range names {
		if rs.receiver(name).foundBusy {
			rs.receiver(name).foundBusy = false
			busy = true
		}
	}
	return busy
}

// readWithBalances is Tables.Read that also gives keys their balances, if they can have a shared rate.
func (c *claim) readWithBalances(query Query, keys []*key) (Found, error) {
	keysCanHaveRates := c.rules.PerKey.Rate != 0 || c.rules.PerKeySettings
	if c.sharedRate == "" || !keysCanHaveRates {
		return c.tables.Read(query)
	}
	var wanted []stored.Key
	for _, k := range keys {
		wanted = append(wanted, k.Key)
	}
	var rows []sharedrate.Balance
	query.Balances = []sqldb.Statement{sharedrate.Read(c.db, &rows, c.sharedRate, wanted)}
	found, err := c.tables.Read(query)
	for key, b := range balancesOf(wanted, rows) {
		c.byKey[key].shared = b
	}
	return found, err
}

// reserveIfNeeded reserves the receiver's next runs, unless it has nothing to use them for.
func (c *claim) reserveIfNeeded(turnsLeft bool) error {
	if !c.all.waitsForShared() {
		return nil
	}
	hasWork := turnsLeft
	if !c.keyed {
		chosen := len(c.changes.Claim) + len(c.dropped)
		found, err := c.tables.Read(Query{Oldest: chosen + 1})
		if err != nil {
			return err
		}
		hasWork = len(found.Pending) > chosen
	}
	if hasWork {
		c.all.reserve()
	}
	return nil
}

// keepBalances writes those that have changed.
func (c *claim) keepBalances() {
	var changed []sharedrate.Balance
	keep := func(a *allowance) {
		if a.shared != nil && a.shared.changed {
			a.shared.FullAt = a.sharedReaches(a.limit.Size())
			changed = append(changed, a.shared.Balance)
		}
	}
	keep(&c.all)
	for _, k := range c.keys {
		keep(&k.allowance)
	}
	c.changes.Balances = sharedrate.Write(c.db, c.sharedRate, changed)
}

// refillShared moves the balance to the present, and gives it back the rows that were released without a run.
func (a *allowance) refillShared(released int) {
	if a.shared == nil || a.limit.Rate == 0 {
		a.shared = nil
		a.Reserved = flowrows.Reservation{}
		return
	}
	// What was reserved at a high rate could take hours to run, or to pay off, after the rate has been lowered.
	excess := max(a.Reserved.Runs-a.batch(), 0)
	a.Reserved.Runs -= excess
	a.shared.giveBack(released + excess) // before the refill, which caps the balance at one burst
	a.shared.refill(a.now, a.limit)
	if a.Reserved.Runs > 0 { // the rate may have been raised, or the clock set back
		a.Reserved.At = clock.EarliestSet(a.Reserved.At, a.sharedReaches(0))
	}
}

// sharedReaches returns when the balance will have that many runs.
func (a *allowance) sharedReaches(runs int) time.Time {
	missing := float64(runs) - a.shared.Free
	if missing <= 0 {
		return a.now
	}
	return a.shared.At.Add(a.limit.TimeFor(missing))
}

// dueReserved returns how many reserved runs may start now.
func (a *allowance) dueReserved() int {
	if a.Reserved.At.After(a.now) {
		return 0
	}
	return a.Reserved.Runs
}

func (a *allowance) sharedRoom() int {
	if a.shared == nil {
		return math.MaxInt
	}
	const rounding = 1e-6
	free := max(int(a.shared.Free+rounding), 0)
	return a.dueReserved() + free
}

func (a *allowance) spendShared() {
	switch {
	case a.shared == nil:
	case a.dueReserved() > 1:
		a.Reserved.Runs--
	case a.dueReserved() == 1:
		a.Reserved = flowrows.Reservation{}
	default:
		a.shared.take(1)
	}
}

// waitsForShared reports whether only the other members keep it from running more.
func (a *allowance) waitsForShared() bool { return a.sharedRoom() == 0 && a.ownRoom() > 0 }

// reserve returns when its next runs may start. It never has more than one reservation.
func (a *allowance) reserve() time.Time {
	if a.Reserved.Runs == 0 {
		runs := min(a.batch(), a.ownRoom())
		a.shared.take(runs)
		a.Reserved = flowrows.Reservation{Runs: runs, At: a.sharedReaches(0)}
	}
	return a.Reserved.At
}
