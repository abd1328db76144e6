//go:build soak

package sql_test

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// These tests run the blocks of docs/other-languages.md. They replace only its database and its port.
func TestManual(t *testing.T) {
	bridge := filepath.Join(t.TempDir(), "bridge")
	run(t, "go", "build", "-o", bridge, "../../cmd/bridge")
	install := exec.CommandContext(t.Context(), "../../internal/test/services/services.sh", "drivers")
	install.Stderr = os.Stderr
	modules, err := install.Output()
	if err != nil {
		t.Fatal(err)
	}
	const python, node = "python3 destination.py", "node destination.js"
	test := func(name, destination string, f func(*testBundle)) {
		t.Run(name, func(t *testing.T) {
			f(setup(t, bridge, strings.TrimSpace(string(modules)), destination, strings.HasSuffix(name, "MySQL")))
		})
	}
	test("quickstart with Python", python, quickstart)
	test("quickstart with Node", node, quickstart)
	test("Django", python, producer("/usr/bin/python3", "with_django.py", "models.Model"))
	test("SQLAlchemy", python, producer("/usr/bin/python3", "with_sqlalchemy.py", "sa.table"))
	test("pg", node, producer("node", "with_pg.js", "client.query"))
	test("Django on MySQL", python, producer("/usr/bin/python3", "with_django.py", "models.Model"))
	test("mysql2 on MySQL", node, producer("node", "with_mysql2.js", "connection.execute"))
	test("models of the whole table", python, wholeModels)
}

func quickstart(b *testBundle) {
	_, fire, _ := strings.Cut(block(b.T, "./bridge run &\n"), "./bridge run &\n")
	running := b.start("./bridge run")
	b.shell(strings.Replace(strings.Replace(fire, "COMMIT", "ROLLBACK", 1), "7", "6", 1))
	b.shell(fire)
	poll.Until(b, "the request", func() bool { return len(b.received()) > 0 })
	running.Signal(os.Interrupt)
	if !running.Wait(time.Minute) || running.Status() != 0 {
		b.Fatalf("bridge run: %s", running.Log())
	}
	b.shell(strings.Replace(fire, "7", "8", 1))
	b.once(`{"id":7}`, `{"id":8}`)

	// The destination refuses a request without a signature, and one with that of another secret.
	answer, err := http.Post("http://"+b.address, "application/json", strings.NewReader("{}"))
	b.check(err)
	answer.Body.Close()
	b.shell(fire)
	out := b.shell("SECRET=whsec_" + strings.Repeat("A", 32) + " ./bridge relay --once 2>&1 || true")
	if answer.StatusCode != http.StatusUnauthorized || !strings.Contains(out, "401") {
		b.Errorf("the answer without a signature is %s, and the relay printed %s", answer.Status, out)
	}
	b.expect(`{"id":7}`, `{"id":8}`)
}

// producer runs a script of testdata with a block of the page in place of its line BLOCK. Each script commits the orders
// 1, 3 and 4, and rolls back order 2. Order 3 is due at the time in its argument, and order 4 in the year 2090.
func producer(program, script, inBlock string) func(*testBundle) {
	return func(b *testBundle) {
		code := block(b.T, inBlock)
		if b.mysql != "" {
			code = strings.Replace(code, `'"waybill"."incoming"'`, `"waybill_incoming"`, 1)
		}
		b.write(script, strings.Replace(read(b.T, "testdata/"+script), "\nBLOCK\n", "\n"+code, 1))
		due := time.Now().Add(8 * time.Second).Truncate(time.Second)
		b.shell(fmt.Sprint("TZ=Asia/Tokyo ", program, " ", script, " ", due.Unix()))
		b.start("./bridge run")
		const first, third = `{"id":1,"note":"ü'\""}`, `{"id":3}`
		poll.Until(b, "order 3", func() bool { return slices.Contains(b.received(), third) })
		if early := time.Until(due); early > 0 {
			b.Errorf("order 3 came %s early", early)
		}
		poll.Until(b, "order 1", func() bool { return len(b.received()) > 1 })
		b.expect(first, third)
		if got := b.laterDueTimes(); got != "2090-01-06 09:00:00\n" {
			b.Errorf("later deliveries are due at %q", got)
		}
	}
}

func (b *testBundle) laterDueTimes() string {
	if b.mysql == "" {
		const owed = `psql "$WAYBILL_STORE" -XAtc "SELECT due_at AT TIME ZONE 'UTC' FROM waybill.delivery WHERE due_at > now()"`
		return b.shell(owed)
	}
	var micros int64
	const owed = `SELECT sum(due_at) FROM waybill_delivery WHERE due_at > UNIX_TIMESTAMP(NOW(6)) * 1000000`
	b.check(services.MySQLPool(b.T, b.mysql).QueryRow(owed).Scan(&micros))
	return time.UnixMicro(micros).UTC().Format("2006-01-02 15:04:05.999999\n")
}

// A generated model has all columns, and writes its own defaults into them.
func wholeModels(b *testBundle) {
	b.write("models.py", read(b.T, "testdata/whole_models.py"))
	b.shell("/usr/bin/python3 models.py")
	twice := `"{\"id\":4}"`
	b.once(twice, `{"id":1}`, `{"id":2}`, `{"id":3}`)
	if !strings.Contains(b.log, "encoded twice") {
		b.Errorf("the relay has not warned: %s", b.log)
	}

	b.env = append(b.env, "WAYBILL_STORE=sqlite:shop.db", "PRODUCER=sqlite:///shop.db")
	b.shell("./bridge migrate && /usr/bin/python3 models.py")
	b.once(twice, twice, `{"id":1}`, `{"id":1}`, `{"id":2}`, `{"id":2}`, `{"id":3}`, `{"id":3}`)
}

// testBundle is a folder after the first three steps of the quickstart, with a running destination.
type testBundle struct {
	*testing.T
	dir, address string
	env          []string // PRODUCER is the URL of a role with the grants of the page
	destination  *process.Process
	mysql        string // the URL of the store, unless that is in PostgreSQL
	log          string // of the last relay --once
}

func setup(t *testing.T, bridge, nodeModules, destination string, onMySQL bool) *testBundle {
	t.Parallel()
	b := &testBundle{T: t, dir: t.TempDir(), env: append(os.Environ(), "NODE_PATH="+nodeModules)}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	b.check(err)
	b.address = listener.Addr().String()
	_, port, _ := net.SplitHostPort(b.address)
	for name, text := range map[string]string{
		"receivers.yaml": "receivers:", "destination.py": "http.server", "destination.js": "createServer",
	} {
		b.write(name, strings.ReplaceAll(block(t, text), "8000", port))
	}
	b.check(os.Symlink(bridge, filepath.Join(b.dir, "bridge")))

	if onMySQL {
		b.mysql = services.MySQL(t)
		b.migrate(b.mysql)
		b.env = append(b.env, "PRODUCER="+mysqlProducer(t, b.mysql, ""))
	} else {
		b.usePostgres()
	}

	block(t, destination+" &")
	listener.Close()
	b.destination = b.start(destination)
	poll.Until(t, "the destination listens", func() bool {
		if !b.destination.Running() {
			t.Fatalf("the destination has ended: %s", b.destination.Log())
		}
		conn, err := net.Dial("tcp", b.address)
		return err == nil && conn.Close() == nil
	})
	return b
}

func (b *testBundle) migrate(database string) {
	steps := strings.NewReplacer("createdb shop", "", "postgres://localhost/shop", "'"+database+"'")
	b.env = strings.Split(b.shell("{\n"+steps.Replace(block(b.T, "createdb"))+"} >&2; env -0"), "\x00")
}

func (b *testBundle) usePostgres() {
	database := services.Postgres(b.T)
	b.migrate(database)
	role, roleURL := services.PostgresRole(b.T, database)
	psql(b.T, database, "-c", grantsFor(b.T, role))
	producer, err := url.Parse(roleURL)
	b.check(err)
	producer.Scheme = "postgresql" // SQLAlchemy accepts no other name
	b.env = append(b.env, "PRODUCER="+producer.String())
}

func (b *testBundle) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *testBundle) write(name, text string) {
	b.check(os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o600))
}

func (b *testBundle) launch(script string) *process.Process {
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir, cmd.Env = b.dir, b.env
	started, err := process.Start(cmd)
	b.check(err)
	b.Cleanup(started.Kill)
	return started
}

func (b *testBundle) start(command string) *process.Process { return b.launch("exec " + command) }

// shell returns the output of a script, which must succeed.
func (b *testBundle) shell(script string) string {
	b.Helper()
	p := b.launch(script)
	if !p.Wait(2*time.Minute) || p.Status() != 0 {
		b.Fatalf("%s\n%s%s", script, p.Output(), p.Log())
	}
	return p.Output()
}

// once runs the last step of the quickstart, and then expects all bodies so far.
func (b *testBundle) once(want ...string) {
	b.Helper()
	b.log = b.shell("exec 2>&1\n" + block(b.T, "relay --once"))
	poll.Until(b, "the output of the destination", func() bool { return len(b.received()) >= len(want) })
	b.expect(want...)
}

// received returns the bodies with a valid signature, sorted and without the differences between JSON encoders.
func (b *testBundle) received() (bodies []string) {
	plain := strings.NewReplacer("received ", "", " ", "", "\n", "", `\u00fc`, "ü")
	for line := range strings.Lines(b.destination.Output()) {
		if strings.HasSuffix(line, "\n") {
			bodies = append(bodies, plain.Replace(line))
		}
	}
	slices.Sort(bodies)
	return bodies
}

func (b *testBundle) expect(want ...string) {
	b.Helper()
	if got := b.received(); !slices.Equal(got, want) {
		b.Errorf("the destination received %q, want %q", got, want)
	}
}
