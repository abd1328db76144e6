package calls

import "github.com/waybill-go/waybill/internal/storage/sqldb"

// Statements that find a row by its id compare the status with <>. With =, old statistics could make the planner read a
// whole partial index instead.

// IsFollower returns the condition that a row of table delivery is a follower in a running call. It takes the table's
// name, and the name that the statement has for the row.
func IsFollower(table, row string) string {
	return `(` + row + `.leader_id IS NOT NULL AND ` + row + `.status <> 'claimed' AND COALESCE((
       SELECT leader.status <> 'pending' AND leader.claimed_at = ` + row + `.leader_claimed_at
         FROM ` + table + ` AS leader WHERE leader.id = ` + row + `.leader_id), false))`
}

type statements struct {
	candidates, next, leaders, lastSplit, marked string

	// These change some of @rows, and return their ids.
	mark, claim, tried                  sqldb.Operation
	claimUntried, reserve               sqldb.Operation
	limit, limitNext, stepAside, rejoin sqldb.Operation
	succeed                             sqldb.Operation `sql:"optional"` // claim and ack in one
}

// dialect has the parts that differ between the databases.
type dialect struct {
	delivery, event string
	byDue           string // the hint for the index of due rows
	heldAfter       string // selects and sorts the rows of @key with ids above @after
	inRows          string // the id is one of @rows
	eventBytes, now string
	update          func(assignments, condition string, lock sqldb.RowLock) sqldb.Operation
	succeed         sqldb.Operation
}

// A cancelled follower gets the times of a run. Without them, it would seem to have been cancelled while it waited.
const (
	endsCancelled    = `(@cancels OR (cancelled_at IS NOT NULL AND NOT @succeeds))`
	startIfCancelled = `CASE WHEN ` + endsCancelled + ` THEN leader_claimed_at END`
)

// stillFollows is false once a relay, another call or an earlier try of End has changed the row.
const stillFollows = `status <> 'claimed' AND leader_id = @leader AND leader_claimed_at = @leader_claimed_at
       AND (claimed_at IS NULL OR claimed_at < @claimed_at)`

func (d dialect) statements() *statements {
	pending := d.delivery + d.byDue + ` WHERE status = 'pending' AND receiver = @receiver AND `
	ofEvent := func(value string) string {
		return `(SELECT ` + value + ` FROM ` + d.event + ` AS e WHERE e.id = d.event_id)`
	}
	// A retry or a replay writes rows that only the next claim holds. Later rows of an ordered key must not pass them.
	// The + 0 keeps the planner from searching the primary key.
	firstUnheld := `(SELECT min(id + 0) FROM ` + pending + `available_at <= ` + d.now + ` AND target = @target)`
	// Events in doubt keep to themselves, or a new event would share their next failure.
	isNewToDoubt := `(call_limit IS NULL AND EXISTS (
       SELECT 1 FROM ` + d.delivery + ` WHERE id = @leader AND call_limit IS NOT NULL AND leader_id IS NOT NULL))`
	// This is the leader of the last failed call that @leader was in: -1 if there was none, and 0 if it has finished.
	precedent := `COALESCE((SELECT COALESCE((SELECT id FROM ` + d.delivery + ` WHERE id = l.leader_id), 0)
         FROM ` + d.delivery + ` AS l WHERE l.id = @leader AND l.call_limit IS NOT NULL AND l.leader_id IS NOT NULL), -1)`
	return &statements{
		candidates: `
SELECT id, event_id, receiver, target, attempts + 1, max_attempts, due_at, enqueued_at, deferred_at,
       claimed_by, claimed_at, starts - attempts, COALESCE(` + ofEvent(d.eventBytes) + `, 0), ` + ofEvent(`not_before`) + `,
       COALESCE(call_limit, @size), COALESCE((SELECT call_limit FROM ` + d.delivery + ` WHERE id = @leader), @size),
       COALESCE(leader_id, 0), ` + precedent + `,
       EXISTS (SELECT 1 FROM ` + d.delivery + `
                WHERE id = (SELECT leader_id FROM ` + d.delivery + ` WHERE id = @leader) AND deferred_at IS NOT NULL),
       cancelled_at IS NOT NULL OR ` + IsFollower(d.delivery, `d`) + `
       OR CASE WHEN @ordered THEN COALESCE(id > ` + firstUnheld + `, false) ELSE ` + isNewToDoubt + ` END
  FROM (SELECT * FROM ` + pending + d.heldAfter + ` LIMIT @page) AS d
 ORDER BY available_at, id`,

		next: `SELECT id FROM ` + pending + d.heldAfter + ` LIMIT 1`,

		lastSplit: `SELECT leader_claimed_at, call_limit FROM ` + d.delivery + ` WHERE id = @id AND call_limit IS NOT NULL`,

		marked: `SELECT id FROM ` + d.delivery + ` WHERE id = @id AND leader_id IS NOT NULL`,

		leaders: `SELECT id, leader_id FROM ` + d.delivery + ` AS d WHERE ` + d.inRows + ` AND ` + IsFollower(d.delivery, `d`),

		// A follower's delay ends with its first call, so that it doesn't gather again if that call fails.
		mark: d.update(`leader_id = @leader, leader_claimed_at = @leader_claimed_at,
       due_at = CASE WHEN due_at > @leader_claimed_at THEN @leader_claimed_at ELSE due_at END`,
			`CASE WHEN id = @leader THEN status <> 'pending' AND claimed_at = @leader_claimed_at
            ELSE status <> 'claimed' AND available_at = @key AND cancelled_at IS NULL END`, sqldb.SkipLocked),

		// It counts the attempt, because an ack only does that for a row with taken_at.
		claim: d.update(`status = 'claimed', claimed_by = @worker, claimed_at = @claimed_at, lease_expires_at = @claimed_at,
       enqueued_at = `+startIfCancelled+`, taken_at = `+startIfCancelled+`,
       attempts = attempts + CASE WHEN @is_attempt AND NOT `+endsCancelled+` THEN 1 ELSE 0 END,
       starts = starts + CASE WHEN @is_attempt OR `+endsCancelled+` THEN 1 ELSE 0 END`,
			stillFollows+` AND (@has_outcome OR cancelled_at IS NOT NULL)`, sqldb.AwaitLocked),

		// Without enqueued_at, the samples would count an expiry again, as an operator's cancel.
		claimUntried: d.update(`status = 'claimed', claimed_by = @worker, claimed_at = @claimed_at, enqueued_at = @claimed_at,
       lease_expires_at = @claimed_at`, `status <> 'claimed' AND claimed_at IS NULL AND leader_id IS NULL`, sqldb.SkipLocked),

		reserve: d.update(`leader_id = @leader, leader_claimed_at = @leader_claimed_at`, `status <> 'claimed' AND leader_id IS NULL`, sqldb.SkipLocked),

		succeed: d.succeed,

		limit: d.update(`call_limit = @size`, `leader_id = @leader`, sqldb.AwaitLocked),

		limitNext: d.update(`call_limit = @size`, `status <> 'claimed' AND COALESCE(call_limit > @size, true)`, sqldb.SkipLocked),

		rejoin: d.update(`call_limit = @size`, `status <> 'claimed' AND call_limit = 1 AND starts = attempts`, sqldb.SkipLocked),

		// Claims don't search the past for rows that have become due.
		stepAside: d.update(`available_at = CASE WHEN @until > `+d.now+` THEN @until ELSE `+d.now+` END,
       call_limit = @size, leader_id = @mark`,
			`status <> 'claimed' AND leader_id = @leader`, sqldb.AwaitLocked),

		// A pending row has the start of its last run, by which package deferral wakes it after an outage.
		tried: d.update(`taken_at = claimed_at`, `leader_id = @leader AND taken_at IS NULL`, sqldb.AwaitLocked),
	}
}
