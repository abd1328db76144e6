package postgres

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

func (o *operations) Heartbeat(ctx context.Context, p store.Process) error {
	queue, _ := json.Marshal(p.Queue) // it has only numbers and text
	write := exec(stoppedSQL, p.ID)
	if !p.Stopped {
		write = exec(heartbeatSQL, p.ID, p.Kind, p.Version, append([]string{}, p.Lanes...), append([]string{}, p.Receivers...),
			p.Slots, p.Running, p.Digest, string(queue))
	}
	if err := o.send(ctx, write, exec(forgetProcessesSQL)); err != nil {
		return fmt.Errorf("write the heartbeat of %s: %w", p.ID, err)
	}
	return nil
}

const heartbeatSQL = `
INSERT INTO waybill.process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue)
VALUES ($1::text, $2::text, $3::text, now(), now(), $4::text[], $5::text[], $6::integer, $7::integer, $8::text, $9::text::json)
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
