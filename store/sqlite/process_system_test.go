//go:build system || soak

package sqlite_test

import (
	"bufio"
	"database/sql"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/waybill-go/waybill/store"
)

// startChild starts the test program as another process.
func startChild(t *testing.T, name, path string) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), childVariable+"="+name, childFileVariable+"="+path)
	command.Stderr = os.Stderr
	if _, err := command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		command.Process.Kill() // does nothing if the process has ended
		command.Wait()
	})
	return command, bufio.NewReader(out)
}

// Many goroutines and a second process use one file. No call fails because it is busy,
// every row is claimed once, and the write-ahead log stays small.
func TestProcessesShareAFile(t *testing.T) {
	t.Parallel()
	st, path := newFile(t)
	second, out := startChild(t, "contend", path)
	claimed, log, err := contend(t.Context(), st, path)
	if err != nil {
		t.Fatal(err)
	}
	for {
		var id int64
		if _, err := fmt.Fscanln(out, &id); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		claimed = append(claimed, id)
	}
	if err := second.Wait(); err != nil {
		t.Fatal(err)
	}
	for { // what each process left to the other
		messages, err := claim(t.Context(), st, 1000)
		if err != nil {
			t.Fatal(err)
		}
		if len(messages) == 0 {
			break
		}
		for _, message := range messages {
			claimed = append(claimed, message.DeliveryID)
		}
		if err := takeAndAck(t.Context(), st, messages); err != nil {
			t.Fatal(err)
		}
	}
	times := map[int64]int{}
	for _, id := range claimed {
		if times[id]++; times[id] > 1 {
			t.Errorf("delivery %d was claimed %d times", id, times[id])
		}
	}
	const want = 2 * contenders * rounds * perRound
	if len(times) != want {
		t.Errorf("%d rows were claimed, want %d", len(times), want)
	}
	succeeded := text(t, st.DB(), `SELECT count(*) FROM waybill_history WHERE outcome = 'succeeded' AND attempts = 1 AND starts = 1`)
	if left := text(t, st.DB(), `SELECT count(*) FROM waybill_delivery`); succeeded != fmt.Sprint(want) || left != "0" {
		t.Errorf("%s deliveries succeeded and %s are left, want %d and 0", succeeded, left, want)
	}
	if log == 0 || log > 16<<20 {
		t.Errorf("the write-ahead log had %d bytes", log)
	}
}

// A process that is killed inside a transaction leaves nothing of it and no lock, and loses
// nothing that was committed before.
func TestKilledInATransaction(t *testing.T) {
	t.Parallel()
	st, path := newFile(t)
	if err := fire(t.Context(), st, 1); err != nil {
		t.Fatal(err)
	}
	process, out := startChild(t, "die in a transaction", path)
	waitUntilReady(t, out)
	if err := process.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	process.Wait()
	if err := fire(t.Context(), st, 1); err != nil { // fails if the lock is still held after 10 s
		t.Fatal(err)
	}
	db := openRaw(t, path)
	checkConsistency(t, db)
	if got := text(t, db, `SELECT group_concat(status) FROM (SELECT status FROM waybill_delivery ORDER BY id)`); got != "claimed,pending" {
		t.Fatalf("the rows are %s, want the one that the process claimed and the one fired since", got)
	}
	st.SetClockOffset(2 * time.Minute) // after the process's lease
	expired, err := st.Claim(t.Context(), store.ClaimRequest{Relay: "relay:2", Receivers: []string{"plain"}, Limit: 10, Lease: time.Minute, Expired: true})
	if err != nil || len(expired) != 1 {
		t.Fatalf("claimed %+v, error %v, want the row of the killed process", expired, err)
	}
}

// A process that is killed at any moment leaves a consistent file.
func TestKilledAtRandom(t *testing.T) {
	t.Parallel()
	_, path := newFile(t)
	for range 5 {
		process, out := startChild(t, "write until killed", path)
		waitUntilReady(t, out)
		time.Sleep(rand.N(40 * time.Millisecond)) // any moment will do
		if err := process.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		process.Wait()
		checkConsistency(t, openRaw(t, path))
	}
}

func waitUntilReady(t *testing.T, out *bufio.Reader) {
	t.Helper()
	if line, err := out.ReadString('\n'); err != nil || line != "ready\n" {
		t.Fatalf("the process printed %q: %v", line, err)
	}
}

// checkConsistency fails the test unless every event has its delivery in one of the tables.
func checkConsistency(t *testing.T, db *sql.DB) {
	t.Helper()
	for query, want := range map[string]string{
		`SELECT group_concat(integrity_check) FROM pragma_integrity_check`: "ok",
		`SELECT count(*) FROM pragma_foreign_key_check`:                    "0",
		`SELECT count(*) FROM waybill_event e WHERE 1 <>
		 (SELECT count(*) FROM waybill_delivery WHERE event_id = e.id) + (SELECT count(*) FROM waybill_history WHERE event_id = e.id)`: "0",
		`SELECT count(*) FROM waybill_event WHERE name = 'lost'`:                                  "0",
		`SELECT count(*) % 20 FROM waybill_event WHERE (SELECT count(*) FROM waybill_event) > 10`: "0",
	} {
		if got := text(t, db, query); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
