package sqlite

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const (
	heartbeatSQL = `
INSERT INTO waybill_process (id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue)
VALUES (?2, ?3, ?4, ?1, ?1, ?5, ?6, ?7, ?8, ?9, ?10)
    ON CONFLICT (id) DO UPDATE
   SET seen_at = excluded.seen_at, lanes = excluded.lanes, receivers = excluded.receivers, slots = excluded.slots,
       running = excluded.running, digest = excluded.digest, queue = excluded.queue`

	// A process that was killed leaves its row.
	forgetSQL = `DELETE FROM waybill_process WHERE seen_at <= ?1`

	stoppedSQL = `DELETE FROM waybill_process WHERE id = ?1`

	processesSQL = `
SELECT id, kind, version, started_at, seen_at, lanes, receivers, slots, running, digest, queue
  FROM waybill_process WHERE seen_at > ?1 ORDER BY id`
)

const processesKept = 24 * time.Hour

// Heartbeats is Heartbeat for several relays and workers in one transaction. They call it.
func (s *Store) Heartbeats(ctx context.Context, processes []store.Process) error {
	return s.db.heartbeats(ctx, fmt.Sprintf("%d relays and workers", len(processes)), processes)
}

func (d *database) Heartbeat(ctx context.Context, p store.Process) error {
	return d.heartbeats(ctx, p.ID, []store.Process{p})
}

func (d *database) heartbeats(ctx context.Context, of string, processes []store.Process) error {
	_, err := write(ctx, d, "write the heartbeat of "+of, func(s *step) (any, error) {
		if _, err := s.change(forgetSQL, s.now-processesKept.Microseconds()); err != nil {
			return nil, err
		}
		for _, p := range processes {
			if err := s.heartbeat(p); err != nil {
				return nil, err
			}
		}
		return nil, nil
	})
	return err
}

func (s *step) heartbeat(p store.Process) (err error) {
	if p.Stopped {
		_, err = s.change(stoppedSQL, p.ID)
		return err
	}
	queue, _ := json.Marshal(p.Queue) // it has only numbers and text
	_, err = s.change(heartbeatSQL, s.now, p.ID, p.Kind, p.Version,
		jsonArray(p.Lanes), jsonArray(p.Receivers), p.Slots, p.Running, p.Digest, string(queue))
	return err
}

func (d *database) Processes(ctx context.Context) ([]store.Process, error) {
	return find(ctx, d, "read the processes", scan.Process, processesSQL, d.now()-processesKept.Microseconds())
}
