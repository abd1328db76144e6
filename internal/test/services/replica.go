package services

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/poll"
)

// Replicas are a primary from [OwnMySQL] and its semi-synchronous replica.
type Replicas struct {
	Primary, Replica *Server
	// URL is that of the primary, for a user who has all privileges in the database, but cannot ignore read_only.
	URL string

	t         testing.TB
	isMariaDB bool
}

// After these timeouts of 46 days, a primary would commit without its replica.
var (
	replicatedMariaDB = []string{
		"--rpl-semi-sync-master-enabled", "--rpl-semi-sync-master-wait-point=AFTER_SYNC",
		"--rpl-semi-sync-master-timeout=4000000000",
	}
	replicatedMySQL = []string{
		"--plugin-load-add=semisync_source.so", "--rpl-semi-sync-source-enabled", "--rpl-semi-sync-source-timeout=4000000000",
	}
)

// OwnReplicas starts both servers. Flags are options of each.
func OwnReplicas(t testing.TB, flags ...string) *Replicas {
	t.Helper()
	r := &Replicas{t: t, isMariaDB: replacement("mysqld") == ""}
	ofPrimary, ofReplica := replicatedMariaDB, []string{"--rpl-semi-sync-slave-enabled"}
	follow := `CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = %s, MASTER_USER = 'waybill', MASTER_PASSWORD = '%s',
		MASTER_USE_GTID = slave_pos; START REPLICA`
	if !r.isMariaDB {
		flags = append(flags, "--gtid-mode=ON", "--enforce-gtid-consistency")
		ofPrimary, ofReplica = replicatedMySQL, []string{"--plugin-load-add=semisync_replica.so", "--rpl-semi-sync-replica-enabled"}
		follow = `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = %s, SOURCE_USER = 'waybill',
			SOURCE_PASSWORD = '%s', SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1; START REPLICA`
	}
	r.Primary = OwnMySQL(t, slices.Concat([]string{"--log-bin=changes", "--server-id=1"}, ofPrimary, flags)...)
	r.Replica = OwnMySQL(t, slices.Concat([]string{"--log-bin=changes", "--server-id=2", "--read-only"}, ofReplica, flags)...)
	MySQLExec(t, r.Replica.URL, fmt.Sprintf(follow, r.Primary.port(), MySQLConfig(t, r.Primary.URL).Passwd))
	// The primary waits for the replica's acknowledgement of every commit, so nothing may commit before it has connected.
	poll.Until(t, "the replica's connection", r.isConnected)

	password := random(12)
	MySQLExec(t, r.Primary.URL, fmt.Sprintf("CREATE USER shop IDENTIFIED BY '%s'; GRANT ALL ON waybill.* TO shop", password))
	r.URL = fmt.Sprintf("mysql://shop:%s@%s/waybill", password, r.Primary.Addr)
	return r
}

func (r *Replicas) isConnected() bool {
	if reason := r.status()["Last_IO_Error"]; reason != "" {
		r.t.Fatalf("the replica can't follow the primary: %s", reason)
	}
	var clients int
	withMySQL(r.t, r.Primary.URL, func(ctx context.Context, db *sql.DB) error {
		variable := r.pick("Rpl_semi_sync_source_clients", "Rpl_semi_sync_master_clients")
		return db.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE '"+variable+"'").Scan(new(string), &clients)
	})
	return clients > 0
}

// Detach makes the replica miss all later commits. The primary no longer waits for it.
func (r *Replicas) Detach() {
	MySQLExec(r.t, r.Primary.URL, r.pick("SET GLOBAL rpl_semi_sync_source_enabled = OFF", "SET GLOBAL rpl_semi_sync_master_enabled = OFF"))
	MySQLExec(r.t, r.Replica.URL, "STOP REPLICA IO_THREAD")
}

// CatchUp waits until the replica has applied all commits of the primary.
func (r *Replicas) CatchUp() {
	var position []string
	withMySQL(r.t, r.Primary.URL, func(ctx context.Context, db *sql.DB) (err error) {
		position, err = schema.QueryOf(ctx, db)(r.pick("SELECT @@global.gtid_executed", "SELECT @@gtid_binlog_pos"))
		return err
	})
	r.await(position[0])
}

// Promote makes the replica accept writes, after it has applied all that it has received.
func (r *Replicas) Promote() {
	MySQLExec(r.t, r.Replica.URL, "STOP REPLICA IO_THREAD")
	r.await(r.status()[r.pick("Retrieved_Gtid_Set", "Gtid_IO_Pos")])
	MySQLExec(r.t, r.Replica.URL, "STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = OFF")
}

func (r *Replicas) await(position string) {
	var failed bool
	withMySQL(r.t, r.Replica.URL, func(ctx context.Context, db *sql.DB) error {
		wait := r.pick("WAIT_FOR_EXECUTED_GTID_SET", "MASTER_GTID_WAIT")
		return db.QueryRowContext(ctx, "SELECT "+wait+"(?, ?) <> 0", position, int(timeout.Seconds()/2)).Scan(&failed)
	})
	if failed {
		r.t.Fatalf("the replica has not reached %s: %s", position, strings.TrimSpace(r.status()["Last_Error"]))
	}
}

// status returns the columns of SHOW REPLICA STATUS.
func (r *Replicas) status() map[string]string {
	found := map[string]string{}
	withMySQL(r.t, r.Replica.URL, func(ctx context.Context, db *sql.DB) error {
		rows, err := db.QueryContext(ctx, "SHOW REPLICA STATUS")
		if err != nil {
			return err
		}
		defer rows.Close()
		names, _ := rows.Columns() // it fails only after Close
		values := make([]any, len(names))
		for i := range values {
			values[i] = new(sql.NullString)
		}
		rows.Next()
		err = rows.Scan(values...)
		for i, name := range names {
			found[name] = values[i].(*sql.NullString).String
		}
		return err
	})
	return found
}

func (r *Replicas) pick(forMySQL, forMariaDB string) string {
	if r.isMariaDB {
		return forMariaDB
	}
	return forMySQL
}
