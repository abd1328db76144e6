//go:build (system || soak) && !race

// The race detector needs more memory than these tests allow.

package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/stores"
)

// capped runs the program with 256 MiB for its heap and stacks. Its output is in err.
func (b *testBundle) capped(stdin io.Reader, args ...string) result {
	ctx, cancel := context.WithTimeout(b.t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", `ulimit -s 1024 && ulimit -d 262144 && exec "$@"`, "sh", os.Args[0]}, args...)...)
	cmd.Env = append(os.Environ(), asProgram+"=1", "GOMAXPROCS=2", "WAYBILL_STORE="+b.store, "WAYBILL_RECEIVERS="+b.receivers)
	cmd.Stdin = stdin
	out, _ := cmd.CombinedOutput()
	return result{status: cmd.ProcessState.ExitCode(), err: string(out)}
}

// endless repeats a text.
type endless struct{ text, rest string }

func (e *endless) Read(p []byte) (int, error) {
	if e.rest == "" {
		e.rest = strings.Repeat(e.text, 1+len(p)/len(e.text))
	}
	n := copy(p, e.rest)
	e.rest = e.rest[n:]
	return n, nil
}

// The input is larger than the cap. A part of each line is white space, because that costs no time.
func TestFireUnderMemoryCap(t *testing.T) {
	onEachStore(t, twoReceivers, func(t *testing.T, b *testBundle, _ *stores.Database) {
		line := strings.Repeat(" ", 180_000) + lineOfSize(20_000)
		got := b.capped(io.LimitReader(&endless{text: line}, 1400*int64(len(line))), "fire", "--file", "-")
		if got.status != 0 || got.err != "fired 1400 events, 2800 deliveries\n" {
			t.Errorf("exit status %d: %.300s", got.status, got.err)
		}
	})
}

func TestRefusalsUnderMemoryCap(t *testing.T) {
	t.Parallel()
	b := setup(t, twoReceivers)
	doubling := "x-0: &a0 [a, a]\n"
	for i := range 60 {
		doubling += fmt.Sprintf("x-%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	receivers := func(name, text string) string { return "receivers --receivers " + b.file(name, text) }
	for _, test := range []struct{ args, stdin, want string }{
		{"fire --file /dev/zero", "x", "has a NUL byte"},
		{"fire --file -", "x", "longer than 64 MiB"},
		{"fire a --payload @-", "x\n", "longer than 64 MiB"},
		{"simulate --arrivals-from -", "1", "longer than 64 MiB"},
		{"simulate --arrivals-from -", "1\n", "at most 2,000,000 deliveries"},
		{"simulate --backlog 9000000000", "x", "the limit is 2000000"},
		{"ui --users /dev/zero", "x", "longer than 16 MiB"},
		{"relay --once --backend rediss://" + closedPort(t) + "?cacertfile=/dev/zero", "x", "longer than 16 MiB"},
		{"receivers --receivers /dev/zero", "x", "longer than 4 MiB"},
		{receivers("wide", "receivers: ["+strings.Repeat("a,", 2_000_000)+"]"), "x", "more than 200000 fields"},
		{receivers("wrong", "receivers: {"+strings.Repeat("a,", 199_000)+"}"), "x", "this is not a list"},
		{receivers("doubling", doubling), "x", "aliases expand"},
		{receivers("long", "a: &a "+strings.Repeat("x", 1<<20)+"\nb:\n"+strings.Repeat("- *a\n", 100)), "x", "aliases expand"},
	} {
		got := b.capped(&endless{text: test.stdin}, strings.Fields(test.args)...)
		if got.status <= 0 || !strings.Contains(got.err, test.want) || len(got.err) > 600 {
			t.Errorf("%s: exit status %d: %.300s\nwant %s", test.args, got.status, got.err, test.want)
		}
	}
}
