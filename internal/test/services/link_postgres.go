package services

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// simulateSQL gives a database the clock of a bubble. Its functions precede PostgreSQL's own in the search_path. The
// time is in a sequence, because every transaction sees a new value there at once. now() keeps the first value that
// a transaction has read. The server's timeouts count on the wall clock, so set_config turns them off.
// A transaction's start is a time of that clock too, so pg_stat_activity shows each one as new. It would seem old.
const simulateSQL = `
CREATE SCHEMA bubble;
CREATE SEQUENCE bubble.microseconds;
GRANT USAGE ON SCHEMA bubble TO PUBLIC;
GRANT SELECT ON bubble.microseconds TO PUBLIC;

CREATE FUNCTION bubble.clock_timestamp() RETURNS timestamptz LANGUAGE sql AS $$
    SELECT timestamptz 'epoch' + pg_sequence_last_value('bubble.microseconds') * interval '1 microsecond' $$;
CREATE FUNCTION bubble.statement_timestamp() RETURNS timestamptz STABLE LANGUAGE plpgsql AS $$
    BEGIN RETURN bubble.clock_timestamp(); END $$;
CREATE FUNCTION bubble.now() RETURNS timestamptz STABLE LANGUAGE plpgsql AS $$
BEGIN
    RETURN timestamptz 'epoch' + interval '1 microsecond' * COALESCE(
        NULLIF(current_setting('bubble.now', true), ''),
        pg_catalog.set_config('bubble.now', pg_sequence_last_value('bubble.microseconds')::text, true))::bigint;
END $$;
CREATE FUNCTION bubble.transaction_timestamp() RETURNS timestamptz STABLE LANGUAGE sql AS 'SELECT bubble.now()';
CREATE FUNCTION bubble.set_config(text, text, boolean) RETURNS text LANGUAGE sql AS $$
    SELECT pg_catalog.set_config($1, CASE WHEN $1 LIKE '%timeout' THEN '0' ELSE $2 END, $3) $$;
CREATE VIEW bubble.pg_stat_activity AS
SELECT datname, pid, usename, application_name, backend_type, backend_xid, backend_xmin, state, state_change, query,
       wait_event, wait_event_type, CASE WHEN xact_start IS NOT NULL THEN bubble.now() END AS xact_start
  FROM pg_catalog.pg_stat_activity;
GRANT SELECT ON bubble.pg_stat_activity TO PUBLIC;

SET search_path = public, bubble, pg_catalog;
DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path FROM CURRENT', current_database()); END $$;`

// simulation is a database with the clock of a bubble.
type simulation struct {
	t testing.TB

	mu      sync.Mutex
	control *pgx.Conn // nil after the test
	now     time.Time // of the database
}

var simulations sync.Map // by the name of the database

// simulate keeps the clock of a database in step with the test.
func simulate(t testing.TB, control *pgx.Conn) {
	s, name := &simulation{t: t, control: control}, control.Config().Database
	s.setClock()
	simulations.Store(name, s)
	t.Cleanup(func() {
		simulations.Delete(name)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.control = nil
	})
}

func (s *simulation) setClock() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.control == nil || time.Now().Equal(s.now) {
		return
	}
	s.now = time.Now()
	err := s.query(new(int64), `SELECT setval('bubble.microseconds', $1)`, s.now.UnixMicro())
	if err != nil {
		s.t.Errorf("set the clock of the database: %v", err)
	}
}

// query leaves the bubble, because the connection and its timers outlast it.
func (s *simulation) query(into any, sql string, arg any) (err error) {
	bubble.Outside(s.t, func() { err = s.control.QueryRow(context.Background(), sql, arg).Scan(into) })
	return err
}

// blockedSQL does not count a wait that the server can end by itself. That is a deadlock, or a wait for a session that is
// still running, which can free a lock at any moment (such as the one for extending a table).
const blockedSQL = `
WITH RECURSIVE blocker(pid) AS (
    SELECT unnest(pg_blocking_pids($1)) UNION SELECT unnest(pg_blocking_pids(pid)) FROM blocker)
SELECT COALESCE(bool_and(pid <> $1) AND bool_and(backend_type = 'client backend' AND datname = current_database())
                AND bool_and(wait_event IS NOT DISTINCT FROM 'ClientRead' OR pg_blocking_pids(pid) <> '{}'), false)
  FROM blocker JOIN pg_stat_activity USING (pid)`

// isBlocked reports whether a session waits for a lock that only a further request of the test can free.
func (s *simulation) isBlocked(pid uint32) (blocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.control == nil {
		return false
	}
	if err := s.query(&blocked, blockedSQL, pid); err != nil {
		s.t.Errorf("look for the locks of session %d: %v", pid, err)
	}
	return blocked
}

// postgresProtocol follows the messages that pgx and lib/pq use, without TLS.
type postgresProtocol struct {
	database       *simulation
	sent, received []byte // the beginning of the next message
	started        bool
	owed           int
	pid            uint32
	listens        bool
	probing        bool
	// During COPY the server owes nothing until the end of the data, which pgx can send before the server has asked.
	copyAsked, copyEnded bool
}

func (p *postgresProtocol) send(data []byte) []byte {
	p.database.setClock()
	if !p.started { // the first message has no type
		p.started, p.owed = true, 1
		return data
	}
	p.sent = eachMessage(append(p.sent, data...), func(message []byte) {
		switch message[0] {
		case 'Q', 'S', 'p', 'X': // Query, Sync, a password, and Terminate, which the server answers by closing
			p.owed++
			p.copyAsked, p.copyEnded = false, false
		case 'c', 'f': // CopyDone, CopyFail
			p.copyEnded = true
		}
	})
	return data
}

func (p *postgresProtocol) receive(data []byte) (answer []byte) {
	const loggedIn, saslFinal = 0, 12
	p.received = eachMessage(append(p.received, data...), func(message []byte) {
		switch body := message[5:]; message[0] {
		case 'R': // Authentication
			if step := binary.BigEndian.Uint32(body); step != loggedIn && step != saslFinal {
				p.owed--
			}
		case 'G': // CopyInResponse
			p.copyAsked = true
		case 'K': // BackendKeyData
			p.pid = binary.BigEndian.Uint32(body)
		case 'C': // CommandComplete
			p.listens = p.listens || bytes.HasPrefix(body, []byte("LISTEN"))
		case 'Z': // ReadyForQuery
			if p.probing {
				p.probing = false
				return
			}
			p.owed--
		}
		answer = append(answer, message...)
	})
	return answer
}

// eachMessage calls f for the complete messages in data. Each has a byte for its type, and then its length.
func eachMessage(data []byte, f func(message []byte)) (rest []byte) {
	for len(data) >= 5 {
		size := 1 + int(binary.BigEndian.Uint32(data[1:]))
		if len(data) < size {
			break
		}
		f(data[:size])
		data = data[size:]
	}
	return data
}

func (p *postgresProtocol) owesAnswer() bool {
	awaitsData := p.copyAsked && !p.copyEnded
	return (p.owed > 0 && !awaitsData) || p.probing
}

func (p *postgresProtocol) affectsOthers() bool { return true }

// waitsForLock asks twice, because the query reads who holds the lock before it reads whether that session is running.
// The holder can free the lock and stop in between.
func (p *postgresProtocol) waitsForLock() bool {
	isBlocked := func() bool { return p.database.isBlocked(p.pid) }
	if p.pid == 0 || !isBlocked() {
		return false
	}
	return isBlocked()
}

func (p *postgresProtocol) probe() []byte {
	if !p.listens || len(p.sent) > 0 {
		return nil
	}
	p.probing = true
	return []byte{'S', 0, 0, 0, 4} // Sync
}
