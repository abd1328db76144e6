package cli

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/backend/asynq"
	"github.com/waybill-go/waybill/internal/test/advice"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/loopback"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// asProgram is a variable that makes the test binary run Main, for the test of signals.
const asProgram = "CLI_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		os.Exit(Main(waybill.NewRegistry("shop")))
	}
	for _, variable := range os.Environ() { // they would configure the commands under test
		name, _, _ := strings.Cut(variable, "=")
		if (strings.HasPrefix(name, "WAYBILL_") && !strings.HasPrefix(name, "WAYBILL_TEST_")) || strings.HasPrefix(name, "OTEL_") || name == "DATABASE_URL" || name == "REDIS_URL" {
			os.Unsetenv(name)
		}
	}
	redis.SetLogger(silent{})
	// The first use of package signal starts its goroutines, which must not happen in a bubble.
	_, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	stop()
	migratedFile() // before a test sets variables
	goleak.VerifyTestMain(m)
}

// testBundle runs commands with a store, a queue and a file of receivers.
type testBundle struct {
	t         *testing.T
	folder    string
	store     string
	backend   string
	queues    Queues
	receivers string
	registry  func() *waybill.Registry
	program   func(reg *waybill.Registry) *app
	verbatim  bool // the output keeps the default namespace and the fingerprint in its advice
}

// setup returns a bundle with a migrated SQLite file and a Redis inside the process.
func setup(t *testing.T, receivers string) *testBundle {
	t.Helper()
	var server *miniredis.Miniredis
	bubble.Outside(t, func() { server = miniredis.RunT(t) })
	b := &testBundle{
		t: t, folder: t.TempDir(), backend: "redis://" + server.Addr() + "?read_timeout=10s", registry: func() *waybill.Registry { return waybill.NewRegistry("shop") },
		program: func(reg *waybill.Registry) *app { return newApp("bridge", reg) },
	}
	if bubble.Inside(t) { // the client of a redis:// URL would have timeouts on the wall clock
		client := services.NewRedisClient(t, b.backend)
		b.backend = "bubble://" + server.Addr()
		b.queues = Queues{"bubble": func(_ context.Context, _ string, log *slog.Logger) (backend.TaskBackend, error) {
			return asynq.New(client, asynq.Options{Logger: log})
		}}
	}
	b.store = "sqlite:" + b.file("waybill.db", migratedFile())
	b.receivers = b.file("receivers.yaml", receivers)
	return b
}

// migratedFile returns the content of an SQLite file after the command migrate. A copy costs far less than
// the migrations.
var migratedFile = sync.OnceValue(func() string {
	folder, err := os.MkdirTemp("", "waybill-cli-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "waybill.db")
	a := newApp("bridge", waybill.NewRegistry("shop"))
	a.root.SetOut(io.Discard)
	args := []string{"migrate", "--store", "sqlite:" + path, "--log-level", "warn"}
	if status := a.execute(context.Background(), args); status != 0 {
		panic("the command migrate has failed")
	}
	content, err := os.ReadFile(path)
	if err != nil {
		panic(err)
	}
	return string(content)
})

var oneReceiver = "receivers:\n- {key: a, event: '*', lane: mail, http: 'http://" + loopback.Closed() + "'}\n"

func (b *testBundle) file(name, text string) string {
	b.t.Helper()
	path := filepath.Join(b.folder, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		b.t.Fatal(err)
	}
	return path
}

// result has the exit status and the output of a command.
type result struct {
	status int
	out    string
	err    string
}

// run runs a command with the flags of the bundle. Flags in args override them.
func (b *testBundle) run(args ...string) result {
	b.t.Helper()
	return b.runIn(b.t.Context(), &output{}, "", args...)
}

func (b *testBundle) runIn(ctx context.Context, stderr *output, stdin string, args ...string) result {
	flags := []string{"--log-level", "warn"}
	for flag, value := range map[string]string{"--store": b.store, "--backend": b.backend, "--receivers": b.receivers} {
		if value != "" {
			flags = append(flags, flag, value)
		}
	}
	if bubble.Inside(b.t) {
		bubble.Tick()
	}
	a := b.program(b.registry())
	if a.queues == nil && strings.HasPrefix(b.backend, "bubble:") {
		a.queues = b.queues
	}
	var out output
	a.root.SetIn(strings.NewReader(stdin))
	a.root.SetOut(&out)
	a.root.SetErr(stderr)
	if !a.root.Runnable() && len(args) > 0 {
		args = append(append(args[:1:1], flags...), args[1:]...)
	} else {
		args = append(flags, args...)
	}
	status := a.execute(ctx, args)
	if b.verbatim {
		return result{status, out.String(), stderr.String()}
	}
	return result{status, withoutNamespace(out.String()), withoutNamespace(stderr.String())}
}

// withoutNamespace shortens advice, so that only the tests of that rule have to spell it out.
func withoutNamespace(text string) string {
	return strings.ReplaceAll(advice.Plain(text), " --namespace waybill ", " ")
}

func (b *testBundle) succeeds(args ...string) result {
	b.t.Helper()
	got := b.run(args...)
	if got.status != 0 {
		b.t.Fatalf("%v: exit status %d: %s", args, got.status, got.err)
	}
	return got
}

// fails checks that a command prints nothing but one line with an error.
func (b *testBundle) fails(status int, want []string, args ...string) {
	b.t.Helper()
	got := b.run(args...)
	if got.status != status || got.out != "" || strings.Count(got.err, "\n") != 1 || !strings.HasPrefix(got.err, "bridge: ") {
		b.t.Errorf("%v: exit status %d, output %q, error %q; want status %d and one line", args, got.status, got.out, got.err, status)
	}
	for _, part := range want {
		if !strings.Contains(got.err, part) {
			b.t.Errorf("%v: error %q\nwant %q in it", args, got.err, part)
		}
	}
	if strings.Contains(got.err, "secret") {
		b.t.Errorf("%v: the error contains a password: %s", args, got.err)
	}
}

// start runs a command in the background. stop ends it and returns its result.
func (b *testBundle) start(args ...string) (stderr *output, stop func() result) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	stderr = &output{}
	done := make(chan result, 1)
	go func() { done <- b.runIn(ctx, stderr, "", args...) }()
	stop = sync.OnceValue(func() result {
		cancel()
		return <-done
	})
	b.t.Cleanup(func() { stop() })
	return stderr, stop
}

// stops checks that a started command ends without an error.
func stops(t *testing.T, name string, stop func() result) {
	t.Helper()
	if got := stop(); got.status != 0 || got.out != "" {
		t.Errorf("%s: exit status %d, output %q, error %s", name, got.status, got.out, got.err)
	}
}

// output is a buffer for several goroutines.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// closedPort returns an address that refuses connections.
func closedPort(t *testing.T) string {
	t.Helper()
	addr, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return addr
}

// silentServer returns the address of a server that never answers. It calls accepted for
// each connection.
func silentServer(t *testing.T, accepted func()) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	t.Cleanup(func() { listener.Close(); <-ended })
	go func() {
		defer close(ended)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			accepted()
		}
	}()
	return listener.Addr().String()
}

// ownCommand is a command of an application.
func ownCommand() Command {
	flags := flag.NewFlagSet("count", flag.ContinueOnError)
	times := flags.Int("times", 1, "how often to count")
	return Command{Name: "count", Help: "Count deliveries", Flags: flags, Run: func(ctx context.Context, st store.Store, args []string) error {
		if len(args) != 1 || args[0] != "x" {
			return errors.New("want x")
		}
		deliveries, err := st.Deliveries(ctx, store.Filter{})
		if err == nil && (len(deliveries) != 3 || *times != 2) {
			err = fmt.Errorf("%d deliveries, %d times", len(deliveries), *times)
		}
		return err
	}}
}
