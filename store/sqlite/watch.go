package sqlite

import (
	"context"
	"database/sql"
	"time"

	"github.com/waybill-go/waybill/store/internal/named"
	"github.com/waybill-go/waybill/store/internal/rows"
	"github.com/waybill-go/waybill/store/internal/scan"
)

const watchEvery = 50 * time.Millisecond

// watch notices rows that other connections add. It has a connection of its own, because
// data_version does not change with commits of the same connection.
type watch struct {
	db      *database
	pool    *sql.DB // nil for a database in memory, which has no other connections
	conn    *sql.Conn
	version int64 // of the file
	newest  int64 // delivery seen
	noted   int64 // the newest note seen
}

func (d *database) watch(ctx context.Context) (*watch, error) {
	w := &watch{db: d}
	if d.path == memory {
		return w, nil
	}
	connector, err := d.newConnector()
	if err != nil {
		return nil, err
	}
	w.pool = sql.OpenDB(connector)
	w.conn, err = w.pool.Conn(ctx)
	if err == nil {
		_, err = w.look(ctx)
	}
	if err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

func (w *watch) close() {
	if w.conn != nil {
		w.conn.Close()
	}
	if w.pool != nil {
		w.pool.Close()
	}
}

const (
	// This reads a counter in shared memory, so that watching an idle file costs nothing.
	dataVersionSQL = `PRAGMA data_version`
	// Claims and acks change the file too. Only new rows and notes count.
	newestSQL = `
SELECT COALESCE(MAX(id), 0), (SELECT COALESCE(MAX(id), 0) FROM waybill_flow_note) FROM waybill_delivery`
	// Ids are in the order of the commits, because one transaction writes at a time.
	newReceiversSQL = `
SELECT receiver FROM waybill_delivery WHERE id > @seen_delivery AND id <= @delivery
 UNION
SELECT receiver FROM waybill_flow_note WHERE id > @seen_note AND id <= @note`
)

// look returns the lanes of the rows that were added since the last look. An empty name is any lane.
func (w *watch) look(ctx context.Context) (lanes []string, err error) {
	if w.conn == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, w.db.timeout)
	defer cancel()
	var version, newest, noted int64
	if err := w.conn.QueryRowContext(ctx, dataVersionSQL).Scan(&version); err != nil {
		return nil, err
	}
	if version == w.version {
		return nil, nil
	}
	if err := w.conn.QueryRowContext(ctx, w.db.sql(newestSQL)).Scan(&newest, &noted); err != nil {
		return nil, err
	}
	seen := *w
	w.version = version
	w.newest = max(newest, seen.newest)
	w.noted = max(noted, seen.noted)
	isFirstLook := seen.version == 0
	if isFirstLook || newest <= seen.newest && noted <= seen.noted {
		return nil, nil
	}
	receivers, err := collect(ctx, w.conn, scan.One[string], w.db.sql(newReceiversSQL),
		named.Args{"seen_delivery": seen.newest, "delivery": newest, "seen_note": seen.noted, "note": noted})
	for _, receiver := range receivers {
		lanes = append(lanes, rows.ReceiverLane(w.db.registry, receiver))
	}
	return lanes, err
}
