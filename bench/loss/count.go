package main

import (
	"context"
	"strings"

	"github.com/hibiken/asynq"
)

type counts struct {
	committed  int // orders
	lost       int // committed orders without a run
	silent     int // lost orders whose request succeeded
	failed     int // requests that returned an error or were cut off by a kill
	rolledBack int // orders that have a run but are not committed
	twice      int // orders with more than one run
}

// drained reports whether no task can run anymore. The tasks of a killed server stay in the queue until Asynq has
// recovered them, so they are never counted as lost.
func (t *trial) drained(ctx context.Context) bool {
	if owed, err := t.store.Counts(ctx); err != nil || len(owed) > 0 {
		return false
	}
	queue, err := asynq.NewInspectorFromRedisClient(t.redis).GetQueueInfo("default")
	return err == nil && queue.Size == queue.Archived
}

func (t *trial) count(ctx context.Context) error {
	confirmed := map[string]bool{}
	for _, shop := range t.shops {
		for line := range strings.Lines(shop.Output()) {
			if id, ok := strings.CutPrefix(line, confirmedLine); ok {
				confirmed[strings.TrimSpace(id)] = true
			} else if line == requestLine {
				t.failed++
			}
		}
	}
	t.failed -= len(confirmed)
	rows, err := t.db.QueryContext(ctx, `
		SELECT id, sum(orders), sum(runs)
		  FROM (SELECT id, 1 AS orders, 0 AS runs FROM orders UNION ALL SELECT id, 0, 1 FROM runs) AS seen GROUP BY id`)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var id string
		var orders, runs int
		if err := rows.Scan(&id, &orders, &runs); err != nil {
			return err
		}
		t.add(orders > 0, confirmed[id], runs)
	}
	return rows.Err()
}

func (c *counts) add(committed, confirmed bool, runs int) {
	if committed {
		c.committed++
	} else {
		c.rolledBack++
	}
	switch {
	case runs > 1:
		c.twice++
	case runs == 0 && confirmed:
		c.lost, c.silent = c.lost+1, c.silent+1
	case runs == 0:
		c.lost++
	}
}
