package services

import (
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

func TestPreparedMySQLStatementFollowsTheSimulatedClock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		statement, err := MySQLPool(t, MySQL(t)).Prepare("SELECT " + serverClock + ", ?")
		if err != nil {
			t.Fatal(err)
		}
		defer statement.Close()
		for i, wait := range []time.Duration{0, time.Hour, 0, time.Second} {
			time.Sleep(wait)
			var now int64
			var argument int
			if err := statement.QueryRow(i).Scan(&now, &argument); err != nil {
				t.Fatal(err)
			}
			if behind := time.Since(time.UnixMicro(now)); behind != 0 || argument != i {
				t.Errorf("run %d returns the argument %d, and its clock is %s behind", i, argument, behind)
			}
		}
	})
}

func TestMySQLKeepsAnIdleSessionHoweverSlowlySimulatedTimePasses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		pool := MySQLPool(t, MySQL(t))
		pool.SetMaxOpenConns(1)
		if _, err := pool.Exec("SET lock_wait_timeout = 7, wait_timeout = 60"); err != nil {
			t.Fatal(err)
		}
		var isUnchanged bool
		var wanted, lockWait int
		const query = "SELECT @@wait_timeout = @@global.wait_timeout, COALESCE(@wait_timeout, 0), @@lock_wait_timeout"
		if err := pool.QueryRow(query).Scan(&isUnchanged, &wanted, &lockWait); err != nil {
			t.Fatal(err)
		}
		if !isUnchanged || wanted != 60 || lockWait != 7 {
			t.Errorf("wait_timeout is unchanged: %t, @wait_timeout is %d, and lock_wait_timeout %d", isUnchanged, wanted, lockWait)
		}
	})
}
