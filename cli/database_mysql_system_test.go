//go:build system || soak

package cli

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/ops"
)

// ownMySQL is a bundle with one event, in a server that the test may change.
type ownMySQL struct {
	*testBundle
	*services.Server
	admin     *sql.DB
	isMariaDB bool
	ordinary  string // the URL of the user shop, who has only the grants of the manual
}

func startMySQL(t *testing.T, flags ...string) *services.Server {
	return services.OwnMySQL(t, append(flags, "--innodb-flush-log-at-trx-commit=0", "--sync-binlog=0")...)
}

func onOwnMySQL(t *testing.T, flags ...string) *ownMySQL {
	t.Parallel()
	bubble.WallClock(t)
	m := &ownMySQL{Server: startMySQL(t, flags...)}
	m.testBundle = setup(t, "receivers:\n  - {key: mail, event: a, exec: ['true']}\n")
	m.admin, m.ordinary = services.MySQLPool(t, m.URL), "mysql://shop:secret@"+m.Addr+"/waybill"
	m.admin.SetMaxIdleConns(0) // so that closing a session ends its transaction
	m.must(m.admin.QueryRow(`SELECT version() LIKE '%MariaDB%'`).Scan(&m.isMariaDB))
	m.sql(`CREATE USER shop IDENTIFIED BY 'secret'; GRANT SELECT, INSERT, UPDATE, DELETE ON waybill.* TO shop;
		CREATE TABLE stock (id INT PRIMARY KEY, n INT); INSERT INTO stock VALUES (1, 0)`)
	m.store = m.URL
	m.succeeds("migrate")
	m.succeeds("fire", "a", "--payload", "{}")
	return m
}

func (m *ownMySQL) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *ownMySQL) sql(statements string) { services.MySQLExec(m.t, m.URL, statements) }

// session runs statements on a connection that stays open.
func (m *ownMySQL) session(statements string) *sql.Conn {
	m.t.Helper()
	conn, err := m.admin.Conn(m.t.Context())
	m.must(err)
	m.t.Cleanup(func() { conn.Close() })
	for statement := range strings.SplitSeq(statements, ";") {
		_, err = conn.ExecContext(m.t.Context(), statement)
		m.must(err)
	}
	return conn
}

// status returns the problem of a kind, which can be empty, and the warnings.
func (m *ownMySQL) status(url, kind string) (found ops.Problem, warnings string) {
	m.t.Helper()
	m.store = url
	printed := m.succeeds("status", "--json").out
	for _, word := range []string{"secret", "psql", "PostgreSQL", "default_transaction_read_only"} {
		if strings.Contains(printed, word) {
			m.t.Errorf("the status has the word %s:\n%s", word, printed)
		}
	}
	var report ops.Report
	m.must(json.Unmarshal([]byte(printed), &report))
	for _, problem := range report.Problems {
		if problem.Kind == kind {
			found = problem
		}
	}
	return found, strings.Join(report.Warnings, "\n")
}

// await returns when the status has a problem of a kind, or when it has none.
func (m *ownMySQL) await(url, kind string, has bool) (found ops.Problem) {
	m.t.Helper()
	poll.Until(m.t, fmt.Sprint(kind, " is ", has), func() bool {
		time.Sleep(innodbCache)
		found, _ = m.status(url, kind)
		return (found.Kind != "") == has
	})
	return found
}

// innodbCache is more than the time without a reader after which InnoDB refreshes its list of transactions.
const innodbCache = 150 * time.Millisecond

// later returns a URL whose sessions have a clock that is ahead, because the start of a transaction cannot be changed.
func later(url string, by time.Duration) string {
	return fmt.Sprint(url, "?timestamp=", time.Now().Add(by).Unix())
}

func TestStatusNamesALongTransactionInMySQL(t *testing.T) {
	m := onOwnMySQL(t, "--default-time-zone=+09:00")
	const kind, readCommitted = "old_transaction", `SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED;`
	url := later(m.URL, time.Hour)
	wantNone := func(url, because string) {
		t.Helper()
		time.Sleep(innodbCache)
		if found, _ := m.status(url, kind); found.Kind != "" {
			t.Errorf("%s: %+v", because, found)
		}
	}
	followAdvice := func() {
		t.Helper()
		found := m.await(url, kind, true)
		m.says(found.Text, "a transaction has been open since", "waybill at 127.0.0.1")
		m.sql(found.Fix)
		m.await(url, kind, false)
	}

	m.session(`BEGIN`)
	m.session(readCommitted + `BEGIN; SELECT n FROM stock`)
	wantNone(url, "these have no snapshot")

	m.session(`BEGIN; SELECT n, 'secret' FROM stock`)
	wantNone(later(m.URL, 2*time.Minute), "it is only slow")
	followAdvice()
	m.session(readCommitted + `BEGIN; UPDATE stock SET n = 1`)
	followAdvice()

	// A statement has a snapshot at each level. This one waits until it is killed.
	m.session(`DO GET_LOCK('report', 0)`)
	report := func(before string) {
		go m.session(readCommitted+before).ExecContext(t.Context(), `SELECT GET_LOCK('report', 1000 + n), 'secret' FROM stock`)
	}
	report(`BEGIN`)
	poll.Until(t, "the statement runs", func() (runs bool) {
		const waiting = `SELECT count(*) > 0 FROM ` + services.MySQLSessions + ` WHERE state = 'User lock'`
		return m.admin.QueryRow(waiting).Scan(&runs) == nil && runs
	})
	m.session(`BEGIN; SELECT n FROM stock`)
	followAdvice() // it names the newer transaction, because that statement has only just begun

	if !m.isMariaDB { // there, nothing makes a statement seem older
		report(`SET timestamp = UNIX_TIMESTAMP() - 3600`)
		followAdvice()
	}

	m.session(`XA START 'order 7'; UPDATE stock SET n = 2; XA END 'order 7'; XA PREPARE 'order 7'`).Close()
	var found ops.Problem
	poll.Until(t, "the end of its connection", func() bool {
		found = m.await(url, kind, true)
		return strings.Contains(found.Text, "a prepared transaction")
	})
	var id string
	m.must(m.admin.QueryRow(found.Fix).Scan(new(int), new(int), new(int), &id))
	m.sql(`XA ROLLBACK '` + id + `'`)
	m.await(url, kind, false)

	// MySQL 9 cannot list the transactions while this statement runs.
	go m.session(`DO 0`).ExecContext(t.Context(), `SELECT '📦secret', SLEEP(1000 + n) FROM stock`)
	var sleeping int
	poll.Until(t, "the statement sleeps", func() bool {
		return m.admin.QueryRow(`SELECT id FROM `+services.MySQLSessions+` WHERE state = 'User sleep'`).Scan(&sleeping) == nil
	})
	time.Sleep(innodbCache)
	if _, warnings := m.status(url, kind); strings.Contains(warnings, `\xF0`) {
		t.Errorf("the warning quotes the statement: %s", warnings)
	}
	m.sql(fmt.Sprint(`KILL `, sleeping))
	m.await(url, kind, false)

	// An ordinary user sees no transaction, and gets a warning instead. MariaDB shows whether the purge is behind.
	m.session(`BEGIN; SELECT n FROM stock`)
	url = later(m.ordinary, time.Hour)
	wantNone(url, "the user lacks PROCESS")
	if _, warnings := m.status(url, kind); m.isMariaDB {
		if strings.Contains(warnings, "PROCESS") {
			t.Errorf("the purge is not far behind: %s", warnings)
		}
		m.sql(`BEGIN NOT ATOMIC FOR i IN 1..10000 DO UPDATE stock SET n = n + 1; END FOR; END`)
	}
	_, warnings := m.status(url, kind)
	_, grant, _ := strings.Cut(warnings, "cannot look for long transactions: ")
	grant, _, _ = strings.Cut(grant, "\n")
	m.sql(grant)
	followAdvice()
	if _, warnings := m.status(url, kind); strings.Contains(warnings, "long transactions") {
		t.Errorf("after %s: %s", grant, warnings)
	}
}

func TestStatusNamesReadOnlyAndAReplicaInMySQL(t *testing.T) {
	m := onOwnMySQL(t, "--log-bin=binlog", "--server-id=1")
	reads := func(url, refusal string) {
		t.Helper()
		m.store = url
		for _, line := range []string{"list", "show 1", "show event 1", "processes", "errors", "running", "limit", "incoming"} {
			m.succeeds(strings.Fields(line)...)
		}
		for _, line := range []string{"fire a --payload {}", "run", "relay", "worker"} {
			m.fails(1, []string{refusal + " on, and so accepts no writes", "connect to the primary"}, strings.Fields(line)...)
		}
		m.fails(1, []string{"read-only"}, "cancel", "1")
	}
	settings := []string{"read_only", "super_read_only"}
	if m.isMariaDB {
		settings = settings[:1]
	}
	for _, setting := range settings {
		m.sql(`SET GLOBAL ` + setting + ` = ON`)
		found, _ := m.status(m.ordinary, "writes_refused")
		m.says(found.Text, "because "+setting+" is on", "If this server is a replica, connect to the primary", "turn it off")
		reads(m.ordinary, setting)
		m.sql(`SET GLOBAL ` + setting + ` = OFF`)
	}
	m.sql(`SET GLOBAL read_only = OFF`)
	m.await(m.ordinary, "writes_refused", false)

	replica := startMySQL(t, "--server-id=2", "--relay-log=relay")
	onReplica := func(statements string) { services.MySQLExec(t, replica.URL, statements) }
	host, port, _ := net.SplitHostPort(m.Addr)
	follow := fmt.Sprintf(`CHANGE MASTER TO MASTER_HOST = '%s', MASTER_PORT = %s, MASTER_USER = 'waybill', MASTER_PASSWORD = '%s'`,
		host, port, services.MySQLConfig(t, m.URL).Passwd)
	if !m.isMariaDB {
		follow = strings.NewReplacer("CHANGE MASTER", "CHANGE REPLICATION SOURCE", "MASTER_", "SOURCE_").Replace(follow) + ", SOURCE_SSL = 1"
	}
	onReplica(follow + `; START REPLICA`)
	m.sql(`UPDATE waybill_delivery SET available_at = available_at - 600e6, due_at = due_at - 600e6`)
	url := strings.Replace(m.ordinary, m.Addr, replica.Addr, 1)
	m.store = url
	poll.Until(t, "the replica has the old delivery", func() bool { return strings.Contains(m.run("status", "--json").out, "no_relay") })

	const writable = "the server is a replica and accepts writes"
	warns := func() bool { _, warnings := m.status(url, ""); return strings.Contains(warnings, writable) }
	if warns() != m.isMariaDB {
		t.Error("only MariaDB shows its replication to an ordinary user")
	}
	if !m.isMariaDB {
		onReplica(`GRANT REPLICATION CLIENT ON *.* TO shop`)
	}
	poll.Until(t, "the warning", warns)
	log, stop := m.start("worker")
	poll.Until(t, "the worker's warning", func() bool { return strings.Contains(log.String(), writable) })
	stop()

	// A replica cannot show whether the primary accepts writes, so nothing advises to promote it.
	onReplica(`SET GLOBAL read_only = ON`)
	found, _ := m.status(url, "no_relay")
	m.says(found.Text, "You are connected to a standby. Relays and workers need the primary")
	if refused, _ := m.status(url, "writes_refused"); refused.Kind != "" || warns() {
		t.Errorf("a warning, or the problem %+v", refused)
	}
	reads(url, "read_only")

	onReplica(`STOP REPLICA; SET GLOBAL read_only = OFF`)
	if warns() {
		t.Error("the promoted server is still a replica")
	}
	m.succeeds("fire", "a", "--payload", "{}")
}

func TestCommandsNameTheConnectionLimitsOfMySQL(t *testing.T) {
	m := onOwnMySQL(t, "--max-connections=20", "--max-user-connections=100")
	admin := m.session(`DO 0`)
	exec := func(statement string) {
		t.Helper()
		_, err := admin.ExecContext(t.Context(), statement)
		m.must(err)
	}
	// occupy opens connections of the ordinary user until the server refuses one.
	pool := services.MySQLPool(t, m.ordinary)
	occupy := func() {
		for {
			conn, err := pool.Conn(t.Context())
			if err != nil {
				return
			}
			t.Cleanup(func() { conn.Close() })
		}
	}
	refuses := func(parts ...string) {
		t.Helper()
		m.store = m.ordinary
		poll.Until(t, parts[0], func() bool { // the server can still count a closed connection
			occupy()
			return strings.Contains(m.run("status").err, parts[0])
		})
		for _, command := range []string{"status", "list", "run"} {
			m.fails(1, append(parts, "connect to MySQL at "+m.Addr), command)
		}
	}
	m.store = m.ordinary
	m.succeeds("list") // without TLS, MySQL accepts a user's password only after one such login

	exec(`ALTER USER shop WITH MAX_USER_CONNECTIONS 2`)
	refuses("Error 1226", "raise that limit with ALTER USER")
	exec(`ALTER USER shop WITH MAX_USER_CONNECTIONS 0`)
	m.succeeds("status")

	exec(`SET GLOBAL max_user_connections = 4`)
	refuses("Error 1203", "raise max_user_connections")
	exec(`SET GLOBAL max_user_connections = 100`)
	m.succeeds("status")

	// The server keeps one more connection for an administrator, who then sees the problem.
	refuses("Error 1040", "raise max_connections")
	var printed string
	m.store = m.URL
	poll.Until(t, "the administrator's status", func() bool {
		occupy()
		printed = m.run("status").out
		return strings.Contains(printed, "all 20 of the database's connections are in use")
	})
	m.says(printed, "Raise max_connections")
	exec(`SET GLOBAL max_connections = 100`)
	m.await(m.ordinary, "pool_full", false)
}
