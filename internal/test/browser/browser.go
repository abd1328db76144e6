// Package browser uses a headless Chromium in tests, as a user would.
//
// It speaks the DevTools protocol over two pipes, so it needs no library. Calls are made one after
// the other, and each waits for its answer.
package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

// programs are names of Chromium. Debian's headless shell is the smallest.
var programs = []string{"chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"}

// timeout is long enough for a page on a busy machine.
const timeout = time.Minute

// Browser is a running Chromium.
type Browser struct {
	t       testing.TB
	in, out *os.File
	answers *bufio.Reader
	calls   int
	faults  []string // errors of pages
}

// Start starts Chromium, until the end of the test. WAYBILL_TEST_CHROMIUM can name the program.
func Start(t testing.TB) *Browser {
	t.Helper()
	in, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	read, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	args := []string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(), "--hide-scrollbars", "--disable-gpu", "--disable-quic",
		"--disable-dev-shm-usage", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
	}
	if os.Geteuid() == 0 { // root cannot use the sandbox
		args = append(args, "--no-sandbox")
	}
	cmd := exec.Command(program(t), args...)
	cmd.ExtraFiles = []*os.File{in, out} // descriptors 3 and 4
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in.Close()
	out.Close()
	b := &Browser{t: t, in: write, out: read, answers: bufio.NewReader(read)}
	t.Cleanup(func() {
		b.call("", "Browser.close", nil)
		write.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("Chromium: %v", err)
		}
		read.Close()
	})
	return b
}

func program(t testing.TB) string {
	t.Helper()
	if path := os.Getenv("WAYBILL_TEST_CHROMIUM"); path != "" {
		return path
	}
	for _, name := range programs {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Fatal("there is no Chromium: run make test-system as root, or set WAYBILL_TEST_CHROMIUM to the program")
	return ""
}

type values = map[string]any

// message is an answer or an event.
type message struct {
	ID     int
	Method string
	Params json.RawMessage
	Result json.RawMessage
	Error  *struct{ Message string }
}

// call calls a method of the DevTools protocol. session names a page.
func (b *Browser) call(session, method string, params values) (json.RawMessage, error) {
	b.t.Helper()
	b.calls++
	request := values{"id": b.calls, "method": method, "params": params}
	if session != "" {
		request["sessionId"] = session
	}
	text, err := json.Marshal(request)
	if err != nil {
		b.t.Fatal(err)
	}
	if _, err := b.in.Write(append(text, 0)); err != nil {
		b.t.Fatalf("%s: Chromium has ended: %v", method, err)
	}
	if err := b.out.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		b.t.Fatal(err)
	}
	for {
		text, err := b.answers.ReadBytes(0)
		if err != nil {
			b.t.Fatalf("%s: no answer from Chromium: %v", method, err)
		}
		var got message
		if err := json.Unmarshal(text[:len(text)-1], &got); err != nil {
			b.t.Fatal(err)
		}
		switch {
		case got.Method == "Runtime.exceptionThrown", got.Method == "Log.entryAdded":
			b.faults = append(b.faults, string(got.Params))
		case got.ID == b.calls && got.Error != nil:
			return nil, fmt.Errorf("%s: %s", method, got.Error.Message)
		case got.ID == b.calls:
			return got.Result, nil
		}
	}
}
