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
