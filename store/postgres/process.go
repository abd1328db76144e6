package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// Heartbeats is Heartbeat for several relays and workers in one transaction. They call it.
func (s *Store) Heartbeats(ctx context.Context, processes []store.Process) error {
	return s.operations.heartbeats(ctx, fmt.Sprintf("%d relays and workers", len(processes)), processes)
}

func (o *operations) Heartbeat(ctx context.Context, p store.Process) error {
	return o.heartbeats(ctx, p.ID, []store.Process{p})
}

func (o *operations) heartbeats(ctx context.Context, of string, processes []store.Process) error {
	var writes []statement
	var running []store.Process
	for _, p := range processes {
		if p.Stopped {
			writes = append(writes, exec(stoppedSQL, p.ID))
		} else {
			running = append(running, p)
		}
	}
	rows, err := json.Marshal(running)
	if len(running) > 0 {
		writes = append(writes, exec(heartbeatSQL, string(rows)))
	}
	if err == nil {
		err = o.send(ctx, append(append(writes, exec(forgetProcessesSQL)), o.noticeMigration()...)...)
	}
	if err != nil {
		return fmt.Errorf("write the heartbeat of %s: %w", of, err)
	}
	return nil
}

const heartbeatSQL = `
INSERT INTO waybill.process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue)
SELECT id, kind, version, now(), now(), COALESCE(lanes, '{}'), COALESCE(receivers, '{}'), slots, running, digest,
       COALESCE(queue, 'null')
  FROM json_to_recordset($1::text::json) AS p (
       id text, kind text, version text, lanes text[], receivers text[], slots integer, running integer, digest text, queue json)
    ON CONFLICT (id) DO UPDATE
   SET seen_at = excluded.seen_at, lanes = excluded.lanes, receivers = excluded.receivers, slots = excluded.slots,
       running = excluded.running, digest = excluded.digest, queue = excluded.queue`

const stoppedSQL = `DELETE FROM waybill.process WHERE id = $1::text`

const forgetProcessesSQL = `
DELETE FROM waybill.process
 WHERE id = ANY(ARRAY(SELECT id FROM waybill.process WHERE seen_at < now() - interval '1 day' FOR UPDATE SKIP LOCKED))`

func (o *operations) Processes(ctx context.Context) ([]store.Process, error) {
	return find(ctx, o, "read the relays and workers", scan.Process, processesSQL)
}

// processesSQL returns arrays as JSON, because database/sql cannot read them.
const processesSQL = `
SELECT id, kind, version, started_at, seen_at, array_to_json(lanes), array_to_json(receivers), slots, running, digest, queue
  FROM waybill.process WHERE seen_at >= now() - interval '1 day' ORDER BY id`
