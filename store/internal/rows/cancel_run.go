package rows

import "github.com/waybill-go/waybill/internal/storage/sqldb"

// MayFinish is the column that tells a run that port.Driver.CancelRetries has marked from one that has to stop.
const MayFinish = "delivery.may_finish"

// CancelRunSQL returns what follows SET to mark a running row as cancelled. A run that has been asked to stop never gets
// leave to finish again. may_finish is set first, because MySQL's assignments see the results of earlier ones.
func CancelRunSQL(db sqldb.Tables, now string, mayFinish bool) string {
	mark := `cancelled_at = COALESCE(cancelled_at, ` + now + `)`
	switch {
	case mayFinish:
		return `may_finish = CASE WHEN cancelled_at IS NULL THEN true ELSE may_finish END, ` + mark
	case db.Knows(MayFinish):
		return `may_finish = NULL, ` + mark
	}
	return mark
}

// MustStopSQL returns the condition of port.Driver.Interrupted.
func MustStopSQL(db sqldb.Tables) string {
	if db.Knows(MayFinish) {
		return `cancelled_at IS NOT NULL AND may_finish IS NULL`
	}
	return `cancelled_at IS NOT NULL`
}
