package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"reflect"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/base/clock"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// A session is a named lock, which the server frees as soon as its connection ends. See port.Driver.

func lockNameSQL(session int64) string { return fmt.Sprintf(`'waybill-session-%d'`, session) }

// serverSQL has the time of the server's start, which is a part of each UUID_SHORT.
const serverSQL = `CONCAT(@@hostname, ' ', @@port, ' ', UUID_SHORT() DIV 16777216)`

// outlastStartSQL waits until the second of that start is over, because a restart within it would look like none.
const outlastStartSQL = `SLEEP(UNIX_TIMESTAMP() = UUID_SHORT() DIV 16777216 MOD 4294967296)`

func (d *database) EndedSessions(ctx context.Context, sessions []int64) (port.Ended, error) {
	columns := column(sessions, func(session int64) string { return `, IS_FREE_LOCK(` + lockNameSQL(session) + `)` })
	read := func(r scan.Row, ended *port.Ended) error {
		isFree := column(sessions, func(int64) any { return new(bool) })
		err := r.Scan(append([]any{scan.Time(&ended.Now), &ended.Server}, isFree...)...)
		for i, session := range sessions {
			if *isFree[i].(*bool) {
				ended.Sessions = append(ended.Sessions, session)
			}
		}
		return err
	}
	return sqldb.FindOne(ctx, d, "look for ended sessions", read, `SELECT @now, `+serverSQL+strings.Join(columns, ""))
}

func (d *database) HoldSession(ctx context.Context, held func(port.Session)) error {
	opening, cancel := d.withTimeout(ctx)
	defer cancel()
	on, err := d.pools.session.Conn(opening)
	if err != nil {
		return err
	}
	defer session{on: on}.leavePool()
	found, err := (&step{ctx: opening, db: d, session: session{on: on}}).lockSession(localPort(connOf(on)))
	if err != nil {
		return err
	}
	held(found)
	// The check of an idle connection sends nothing. The ping has no timeout, because that would close the connection.
	const checkEvery, pingEvery = 500 * time.Millisecond, 10 * time.Minute
	for pinged := time.Now(); err == nil && clock.Sleep(ctx, checkEvery); {
		err = on.Raw(func(raw any) error { return raw.(*conn).driverConn.ResetSession(ctx) })
		if err == nil && time.Since(pinged) >= pingEvery {
			pinged, err = time.Now(), on.PingContext(ctx)
		}
	}
	return err
}

// lockSession uses SHOW PROCESSLIST, because in MySQL 9 that table of information_schema fails if any query has an emoji.
func (s *step) lockSession(ownPort int) (found port.Session, err error) {
	var connection, server string
	found.Number = rows.NewSession()
	lock := func(r scan.Row, _ *bool) error { return r.Scan(new(bool), new(bool), &connection, &server) }
	text := `SELECT ` + outlastStartSQL + `, GET_LOCK(` + lockNameSQL(found.Number) + `, 0), CONNECTION_ID(), ` + serverSQL
	if _, err := query(s, lock, text); err != nil {
		return found, err
	}
	found.Doubt = rows.NotDirect
	_, err = query(s, func(r scan.Row, _ *bool) error {
		row, err := scanByName(r)
		if row["Id"] == connection && strings.HasSuffix(row["Host"], fmt.Sprint(":", ownPort)) {
			found.Server, found.Doubt = server, ""
		}
		return err
	}, `SHOW PROCESSLIST`)
	return found, err
}

// localPort reads a field of the driver, which has no method for it. Dialing instead would bypass a dialer that the program
// has registered. With a driver that lacks the field, the process only keeps its leases after a kill.
func localPort(c *conn) int {
	field := reflect.ValueOf(c.driverConn).Elem().FieldByName("rawConn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[net.Conn]() {
		return -1
	}
	return rows.LocalPort(*(*net.Conn)(field.Addr().UnsafePointer()))
}

// scanByName is for SHOW statements, whose columns depend on the version.
func scanByName(r scan.Row) (map[string]string, error) {
	names, err := r.(*sql.Rows).Columns()
	if err != nil {
		return nil, err
	}
	values := column(names, func(string) any { return new(sql.NullString) })
	err = r.Scan(values...)
	row := map[string]string{}
	for i, name := range names {
		row[name] = values[i].(*sql.NullString).String
	}
	return row, err
}
