package postgres

import "time"

// A key has several notes for each delivery. Beside an old snapshot, the deleted ones of the whole
// claimMargin would cost far more than the delivery. So reads of notes start after the last claim
// that no open transaction can precede. Transactions that only read have no id, and do not count.
const (
	// noteSlack is the usual time between the start of a statement and its first write. The search
	// finds the notes of slower ones.
	noteSlack = 100 * time.Millisecond
	// allNotesEvery is between two searches of all notes, because another server has other ids.
	allNotesEvery = time.Minute
)

// noteStart is guarded by the lock of claimStarts.
type noteStart struct {
	from time.Time
	mark orderMark
}

// notesFrom returns where reads of notes start. from are the starts of the due rows.
func (o *operations) notesFrom(receivers []string, from []time.Time) []time.Time {
	if o.tx != nil && o.tx.callers {
		return from
	}
	o.starts.mu.Lock()
	defer o.starts.mu.Unlock()
	return o.starts.notesFrom(receivers, from)
}

func (c *claimStarts) notesFrom(receivers []string, from []time.Time) []time.Time {
	later := make([]time.Time, len(from))
	for i, receiver := range receivers {
		if later[i] = c.notes[receiver].from; later[i].Before(from[i]) {
			later[i] = from[i]
		}
	}
	return later
}

// passNotes follows a claim that has read all notes. oldest is the oldest transaction that was open then.
func (c *claimStarts) passNotes(receiver string, oldest int64, claim orderMark) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.notes[receiver].mark; oldest > last.transaction || claim.newest.Before(last.newest) {
		from := earlier(last.newest, claim.newest)
		if !from.IsZero() {
			from = from.Add(-noteSlack)
		}
		c.notes[receiver] = noteStart{from, claim}
	}
}

// searchNotes returns the statement that looks for notes before their starts. The caller holds the lock.
func (c *claimStarts) searchNotes(found *[]olderRow, receivers []string, starts []time.Time) statement {
	floors := make([]time.Time, len(receivers))
	if time.Since(c.allNotesAt) >= allNotesEvery {
		c.allNotesAt = time.Now()
	} else {
		for i, receiver := range receivers {
			if from := c.notes[receiver].from; !from.IsZero() {
				floors[i] = from.Add(-claimMargin)
			}
		}
	}
	return query(found, scanOlder, searchNotesSQL, receivers, floors, c.notesFrom(receivers, starts))
}

const searchNotesSQL = `
SELECT receiver, noted_at
  FROM unnest($1::text[], $2::timestamptz[], $3::timestamptz[]) AS start (receiver, floor, at)
 CROSS JOIN LATERAL (
       SELECT noted_at FROM waybill.flow_note AS n
        WHERE n.receiver = start.receiver AND noted_at >= start.floor AND noted_at < start.at ORDER BY noted_at LIMIT 1) AS older`

// notedAtSQL is the time of the statement, also in a caller's transaction and with the clock of a test.
const notedAtSQL = `now() + (statement_timestamp() - transaction_timestamp())`

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
