package bubble

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func TestOutsideUsesTheWallClockWhileTheTestStandsStill(t *testing.T) {
	Test(t, func(t *testing.T) {
		var outside time.Time
		Outside(t, func() {
			time.Sleep(time.Millisecond)
			outside = time.Now()
		})
		if !time.Now().Equal(Start) || outside.IsZero() || !outside.Before(Start) {
			t.Errorf("the time is %s inside and %s outside", time.Now(), outside)
		}
	})
}

// fatalRecorder is a test that continues after Fatal.
type fatalRecorder struct {
	testing.TB
	failed bool
}

func (r *fatalRecorder) Fatal(...any) { r.failed = true }

func TestRequireRefusesTheWallClockInQuickTests(t *testing.T) {
	want := func(t *testing.T, refused bool) {
		t.Helper()
		r := &fatalRecorder{TB: t}
		if Require(r); r.failed != refused {
			t.Errorf("refused: %t, want %t", r.failed, refused)
		}
	}
	want(t, !SystemTests)
	Run(t, "simulated", func(t *testing.T) { want(t, false) })
	t.Run("exempt", func(t *testing.T) {
		WallClock(t)
		want(t, false)
	})
}

func TestBothEndsOfAPipeCanWriteFirst(t *testing.T) {
	Test(t, func(t *testing.T) {
		client, server := Pipe(nil)
		_, _ = io.WriteString(client, "question") // the reads show what has arrived
		_, _ = io.WriteString(server, "greeting")
		if n, err := client.Read(make([]byte, 20)); n != len("greeting") || err != nil {
			t.Errorf("the client has read %d bytes: %v", n, err)
		}
		client.Close()
		if got, err := io.ReadAll(server); string(got) != "question" || err != nil {
			t.Errorf("after the client has closed, the server reads %q: %v", got, err)
		}
		if _, err := client.Write(nil); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a write to the closed end: %v", err)
		}
	})
}

func TestDeadlinesOfAPipeCountInSimulatedTime(t *testing.T) {
	Test(t, func(t *testing.T) {
		client, _ := Pipe(nil)
		_ = client.SetDeadline(Start.Add(time.Hour)) // cannot fail
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(Start) != time.Hour {
			t.Errorf("the read has ended after %s: %v", time.Since(Start), err)
		}
		if _, err := client.Write(nil); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a write after the deadline: %v", err)
		}
	})
}

func TestDialReachesOnlyAnOpenListener(t *testing.T) {
	Test(t, func(t *testing.T) {
		l := Listen()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				_, _ = io.WriteString(conn, "hello") // the client checks it
				conn.Close()
			}
		}()
		conn, err := Dial(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); string(got) != "hello" {
			t.Errorf("the client has read %q: %v", got, err)
		}
		l.Close()
		Tick() // lets the server return
		for _, address := range []string{l.Addr().String(), "unknown"} {
			if _, err := Dial(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("dial %s: %v, want a refusal", address, err)
			}
		}
	})
}
