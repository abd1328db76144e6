package figures

import "github.com/waybill-go/waybill/internal/base/stored"

// estimateStatements are the texts of an estimate for one database.
type estimateStatements struct {
	lastID   string // returns no row unless more than @skipped deliveries are owed
	firstIDs string

	// These return the columns of a sum. probe returns the part first. A part's statement begins at its
	// earliest rows.
	probe, pendingPart, retryingPart string

	receivers        string // takes one step in the index for each receiver
	claimedAndFailed string // uses that the ids of failed attempts are in the order of their times
	nextRetries      string
}

// dialect has the words in which the databases differ.
type dialect struct {
	delivery, history string
	due, claimed      string // a table that is read by that index
	retrying, failed  string // the same, with the condition of that index
	now, nextAttempt  string
	inIDs             string // follows a column
	integer           string // the type in a CAST

	// skipsGroups means that a GROUP BY takes one step in the index for each group. MySQL does that, but would read the
	// whole backlog for each step of a recursion.
	skipsGroups bool
}

const (
	whereRetrying = ` WHERE status = 'pending' AND last_error <> ''`
	whereFailed   = ` WHERE outcome = 'failed' AND retried_at IS NULL`
)

func estimateSQL(d dialect) estimateStatements {
	pending := d.due + ` WHERE status = 'pending'`
	found := `RECURSIVE found (name) AS (
    SELECT min(receiver) FROM ` + pending + `
     UNION ALL
    SELECT (SELECT min(receiver) FROM ` + pending + ` AND receiver > name) FROM found WHERE name IS NOT NULL
)`
	if d.skipsGroups {
		found = `found (name) AS (SELECT receiver FROM ` + pending + ` GROUP BY status, receiver)`
	}
	times := `min(CASE WHEN next_attempt <= ` + d.now + ` THEN next_attempt END),
       min(CASE WHEN due_at <= ` + d.now + ` THEN due_at END), max(next_attempt)`
	part := func(rows string) string {
		return `
SELECT 0, count(*), count(CASE WHEN next_attempt > ` + d.now + ` THEN 1 END), ` + times + `
  FROM (SELECT ` + d.nextAttempt + ` AS next_attempt, due_at FROM ` + rows + `
           AND receiver = @receiver AND available_at > @after AND available_at <= @until
         ORDER BY available_at LIMIT @limit) AS part`
	}
	return estimateStatements{
		lastID:   `SELECT (SELECT max(id) FROM ` + d.delivery + `) FROM ` + d.delivery + ` ORDER BY id LIMIT 1 OFFSET @skipped`,
		firstIDs: `SELECT id FROM ` + d.delivery + ` ORDER BY id LIMIT @limit`,

		// A condition on the status would let a planner with old statistics read the index of all pending rows.
		probe: `
SELECT status = 'pending', receiver, last_error <> '',
       CASE WHEN available_at <= @at THEN 0 WHEN available_at <= @held THEN 1 ELSE 2 END,
       count(CASE WHEN id >= @from THEN 1 END), CAST(sum(weight) AS ` + d.integer + `),
       CAST(sum(CASE WHEN next_attempt > ` + d.now + ` THEN weight ELSE 0 END) AS ` + d.integer + `), ` + times + `
  FROM (SELECT id, status, receiver, last_error, available_at, due_at, ` + d.nextAttempt + ` AS next_attempt,
               CASE WHEN id < @from THEN 1 ELSE CAST(@step AS ` + d.integer + `) END AS weight
          FROM ` + d.delivery + ` WHERE id` + d.inIDs + `) AS probed
 GROUP BY 1, 2, 3, 4`,

		pendingPart:  part(pending + ` AND last_error = ''`),
		retryingPart: part(d.retrying),

		receivers: `
WITH ` + found + `
SELECT name, COALESCE((SELECT id FROM ` + d.retrying + ` AND receiver = name ORDER BY available_at DESC LIMIT 1), 0)
  FROM found WHERE name IS NOT NULL`,

		claimedAndFailed: `
SELECT receiver, ` + stored.OwedStatus + `, count(*), min(COALESCE(taken_at, available_at)), NULL, min(due_at), 0
  FROM ` + d.claimed + ` WHERE status = 'claimed' GROUP BY 1, 2
 UNION ALL
SELECT failed.receiver, 'failed', n, oldest.ended_at, newest.ended_at, NULL, newest.delivery_id
  FROM (SELECT receiver, count(*) AS n, min(id) AS first_id, max(id) AS last_id
          FROM ` + d.failed + ` GROUP BY receiver) AS failed
  JOIN ` + d.history + ` AS oldest ON oldest.id = first_id
  JOIN ` + d.history + ` AS newest ON newest.id = last_id`,

		nextRetries: `SELECT id FROM ` + d.retrying + ` AND receiver = @receiver ORDER BY available_at LIMIT @limit`,
	}
}
