package mysql

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/storage/sqldb/scan"
)

// Without MaxConns, each OnTx run has a connection of its own, so a burst in a few processes could take all that the
// server allows, and lock the application out. No fixed limit suits every server. So when runs need more than a few
// connections, the store asks the server how many are free, and leaves some of those alone.
//
// All processes see a burst in the same instant, and would each take the same free connections. So an answer only allows
// a small part of them, and the store asks again once it has opened those.
//
// The more connections a process has taken, the more it leaves free. For example, with the default max_connections of
// 151, three processes with 50 slots each run about 35 receivers at a time, and the application can still open almost
// 30 connections. The extra connections are closed about five seconds after the burst.

const (
	// assuredRuns may run however full the server is. It is what a MaxConns of defaultConns would allow.
	assuredRuns = 3
	// rivals is how many processes can act on the same answer without taking more than the server can spare.
	rivals = 32

	answerLasts   = time.Second
	answerTimeout = 2 * time.Second
	// guessLasts is for how long the store remembers a server that doesn't answer.
	guessLasts = 30 * time.Second
)

// RoomForRuns leaves one connection of a MaxConns for FireNow and the relay's services.
func (d *database) RoomForRuns() port.Room {
	if d.pools.runs == d.pools.transactions {
		return port.Room{Runs: d.pools.runs.Stats().MaxOpenConnections - 1}
	}
	return port.Room{Runs: assuredRuns, Extra: &extraRoom{db: d}}
}

// extraRoom is a port.ExtraRoom.
type extraRoom struct {
	db *database

	runs     int // by the last answer
	openThen int // the connections for runs that it has counted
	askAfter time.Time

	hasAnswered bool
}

func (r *extraRoom) Measure(ctx context.Context) (runs int, isAll bool) {
	open := int(r.db.pools.forRuns.Load())
	if !time.Now().Before(r.askAfter) || (open != r.openThen && r.runs != math.MaxInt) {
		r.ask(ctx, open)
	}
	runs = max(assuredRuns, r.runs)
	r.closeIdle(runs)
	return runs, runs <= open || r.runs <= r.openThen
}

func (r *extraRoom) ask(ctx context.Context, open int) {
	limits, err := r.db.readLimits(ctx)
	r.openThen, r.askAfter = open, time.Now().Add(answerLasts)
	switch {
	case err == nil:
		r.runs, r.hasAnswered = math.MaxInt, true
		for _, limit := range limits {
			r.runs = min(r.runs, open+limit.change(open-assuredRuns))
		}
	case isServerFull(err), r.hasAnswered && !sqldb.KindOf(err).OfRequest(): // the server is in trouble
		r.runs = open
	default: // a proxy may never answer, and the program's runs must not depend on that
		r.runs, r.askAfter = math.MaxInt, time.Now().Add(guessLasts)
	}
}

func (r *extraRoom) Release() { r.closeIdle(assuredRuns) }

// closeIdle brings the pool as close to a size as it can without interrupting a run.
func (r *extraRoom) closeIdle(size int) {
	pool := r.db.pools.runs
	pool.SetMaxIdleConns(size - pool.Stats().InUse)
	pool.SetMaxIdleConns(math.MaxInt)
}

// connectionLimit is a limit of the server, and how much of it all clients together are using.
type connectionLimit struct{ most, used int }

// change returns how many more connections a process may open, or, if it is negative, how many it should close.
//
// A process leaves as many connections free as it has taken extra, but at least a tenth of the limit and at most a
// fifth. So a small worker still gets its few connections from a busy server, and a large one makes way for it.
func (l connectionLimit) change(extra int) int {
	spare := l.most - l.used - min(max(extra, (l.most+9)/10), (l.most+4)/5)
	if spare <= 0 {
		return spare
	}
	return max(1, spare/rivals)
}

var errNoCount = errors.New("the server doesn't reveal its connections")

// readLimits needs no privilege. Its timeout is not the store's, which would replace all connections.
func (d *database) readLimits(ctx context.Context) (limits []connectionLimit, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	outside := &database{shared: d.shared, timeout: d.timeout}
	err = outside.ownStep(ctx, func(s *step) error {
		var ofServer, ofUser connectionLimit
		var account string
		// A session's max_user_connections is the limit of its account, if that has one.
		own := sqldb.Query(new([]struct{}), func(r scan.Row, _ *struct{}) error {
			return r.Scan(&ofServer.most, &ofUser.most, &account)
		}, `SELECT @@max_connections, @@max_user_connections, USER()`)
		counters := settings{}
		if err := s.run(own, counters.read(`SHOW GLOBAL STATUS LIKE 'Threads_connected'`)); err != nil {
			return err
		}
		if ofServer.used = counters.number("Threads_connected"); ofServer.used == 0 || ofServer.most == 0 {
			return errNoCount
		}
		if limits = append(limits, ofServer); ofUser.most <= 0 {
			return nil
		}
		var err error
		if ofUser.used, err = s.countSessionsOf(account[:max(0, strings.LastIndex(account, "@"))]); err == nil {
			limits = append(limits, ofUser)
		} else if !sqldb.KindOf(err).OfRequest() {
			return err
		}
		return nil
	})
	return limits, err
}

// countSessionsOf works without the privilege PROCESS, because every user sees their own sessions.
func (s *step) countSessionsOf(user string) (sessions int, err error) {
	_, err = query(s, func(r scan.Row, _ *struct{}) error {
		row, err := scanByName(r)
		if row["User"] == user {
			sessions++
		}
		return err
	}, `SHOW PROCESSLIST`)
	return sessions, err
}
