package mysql

import (
	"context"
	"fmt"

	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/internal/rows"
)

const pausesSQL = `
SELECT lane, receiver, until, paused_by, reason, cause, since, @now FROM waybill_pause WHERE (until IS NULL OR until > @now)`

func (d *database) Pause(ctx context.Context, request store.PauseRequest) (store.Pause, error) {
	receivers := d.registry.Keys(request.Receiver)
	sql := rows.PauseSQL{Write: pauseSQL(receivers), Read: pausesSQL + ` AND receiver IN (@receivers)`}
	return rows.Pause(ctx, d, sql, d.registry, request)
}

// pauseSQL first adds the missing rows as pauses that are over. Then it changes those that end earlier than the request.
// A pause without an end is later than all others.
func pauseSQL(receivers []string) string {
	var text string
	for _, receiver := range receivers {
		text += fmt.Sprintf(`
INSERT INTO waybill_pause (lane, receiver, until, paused_by, reason, since, cause) VALUES (@lane, UNHEX('%x'), 0, '', '', 0, '')
    ON DUPLICATE KEY UPDATE lane = lane;`, receiver)
	}
	return text + `
UPDATE waybill_pause
   SET since = IF(until <= @now, @now, since), until = IF(@length > 0, @now + @length, NULL),
       paused_by = @by, reason = @reason, cause = @cause
 WHERE ` + ofReceivers + ` AND (@replace OR until < @now + @length OR (until IS NOT NULL AND @length = 0))`
}

// ofReceivers selects the pauses of receivers in any lane, or that of a whole lane.
const ofReceivers = `receiver IN (@receivers) AND (lane = @lane OR receiver <> '')`

const resumeSQL = `
DELETE FROM waybill_pause WHERE ` + ofReceivers + ` AND until <= @now;
DELETE FROM waybill_pause WHERE ` + ofReceivers + `;
SELECT ROW_COUNT() > 0`

func (d *database) Resume(ctx context.Context, lane, receiver string) (bool, error) {
	return rows.Resume(ctx, d, resumeSQL, d.registry, lane, receiver)
}

func (d *database) Pauses(ctx context.Context) ([]store.Pause, error) {
	return rows.ReadPauses(ctx, d, pausesSQL, d.registry)
}
