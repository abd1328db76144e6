package services

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/waybill-go/waybill/internal/test/loopback"
)

// rabbitmqBin has RabbitMQ's own programs. Those in the PATH are wrappers that need Debian's
// user and settings.
const rabbitmqBin = "/usr/lib/rabbitmq/bin"

func rabbitmqProgram(name string) string {
	return cmp.Or(replacement(name), filepath.Join(rabbitmqBin, name))
}

func erlangProgram(name string) string { return cmp.Or(replacement(name), name) }

// RabbitMQNode is a RabbitMQ for one test, without the management plugin. Use Eval, or Ctl,
// which takes about 3 s.
type RabbitMQNode struct {
	*Server
	name string
	env  []string

	home, names, password string // are the same in a cluster
}

// OwnRabbitMQ starts a RabbitMQ for this test, with one user and the virtual host "/". Each
// start takes 4 to 10 s.
//
// Confirmed messages survive Stop and Kill. But RabbitMQ 3.10 can lose a quorum queue that
// was declared a few seconds before Kill. Such a queue never works again.
func OwnRabbitMQ(t testing.TB) *RabbitMQNode {
	t.Helper()
	home := t.TempDir()
	return ownRabbitMQ(t, home, ownPortMapper(t, home), random(12))
}

// AddNode starts another node in the cluster of n.
func (n *RabbitMQNode) AddNode() *RabbitMQNode {
	n.t.Helper()
	other := ownRabbitMQ(n.t, n.home, n.names, n.password)
	other.Ctl("stop_app")
	other.Ctl("join_cluster", n.name)
	other.Ctl("start_app")
	return other
}

func ownRabbitMQ(t testing.TB, home, names, password string) *RabbitMQNode {
	t.Helper()
	program := rabbitmqProgram("rabbitmq-server")
	if _, err := os.Stat(program); err != nil {
		t.Fatal("rabbitmq-server is not installed: run make services as root, or apt-get install rabbitmq-server")
	}
	s := own(t, "env", nil)
	n := &RabbitMQNode{Server: s, name: "waybill-" + s.port() + "@localhost", home: home, names: names, password: password}
	distribution, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(s.dir, "rabbitmq.conf")
	n.write(config, fmt.Sprintf("listeners.tcp.1 = %s\ndefault_user = waybill\ndefault_pass = %s\n"+
		"disk_free_limit.absolute = 50MB\nlog.file.level = warning\n", s.Addr, password))
	plugins := filepath.Join(s.dir, "enabled_plugins")
	n.write(plugins, "[].\n")
	n.env = []string{
		"PATH=" + strings.TrimPrefix(os.Getenv(Programs)+":"+os.Getenv("PATH"), ":"), "LANG=C.UTF-8",
		"HOME=" + home, // with the cookie that Ctl needs
		"ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + port(names),
		"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_NODENAME=" + n.name,
		"RABBITMQ_CONFIG_FILE=" + config, "RABBITMQ_ENABLED_PLUGINS_FILE=" + plugins,
		"RABBITMQ_MNESIA_BASE=" + filepath.Join(s.dir, "mnesia"), "RABBITMQ_LOG_BASE=" + s.dir,
		"RABBITMQ_GENERATED_CONFIG_DIR=" + filepath.Join(s.dir, "config"),
		"RABBITMQ_PID_FILE=" + filepath.Join(s.dir, "pid"), "RABBITMQ_DIST_PORT=" + port(distribution),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none",
		// The script becomes the server, so that Kill ends the server and not the script.
		"RUNNING_UNDER_SYSTEMD=true",
	}
	s.URL = fmt.Sprintf("amqp://waybill:%s@%s/", password, s.Addr)
	s.args = append(append([]string{"-i"}, n.env...), program)
	s.stopWith = syscall.SIGTERM
	s.boot = 8 * timeout // a start needs 10 s of CPU time
	s.ready = pingRabbitMQ
	t.Cleanup(s.Kill) // faster than a stop, and leaves no files
	s.Start()
	return n
}

// Manage starts the management plugin and returns its URL, for WAYBILL_TEST_AMQP_API.
func (n *RabbitMQNode) Manage() string {
	n.t.Helper()
	addr, err := loopback.Reserve()
	must(n.t, err)
	n.Stop()
	path := filepath.Join(n.dir, "rabbitmq.conf")
	config, err := os.ReadFile(path)
	must(n.t, err)
	n.write(path, fmt.Sprintf("%smanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = %s\n", config, port(addr)))
	n.write(filepath.Join(n.dir, "enabled_plugins"), "[rabbitmq_management].\n")
	n.Start()
	return "http://" + addr
}

// Ctl runs rabbitmqctl on the node and returns its output.
func (n *RabbitMQNode) Ctl(args ...string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, rabbitmqProgram("rabbitmqctl"), append([]string{"-q", "-n", n.name}, args...)...)
	cmd.Env, cmd.Dir = n.env, n.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // see startIn
	output, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("rabbitmqctl %q: %v: %s", args, err, output)
	}
	return string(output)
}

// Eval evaluates an Erlang expression in the node and returns its value. It takes
// milliseconds, because it does not start Erlang.
func (n *RabbitMQNode) Eval(expression string) string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, erlangProgram("erl_call"), "-sname", n.name, "-e")
	cmd.Env, cmd.Dir, cmd.Stdin = n.env, n.dir, strings.NewReader(expression+".\n")
	output, err := cmd.CombinedOutput()
	value, ok := strings.CutPrefix(string(output), "{ok, ")
	if err != nil || !ok {
		n.t.Fatalf("evaluate %s: %v: %s", expression, err, output)
	}
	return strings.TrimSuffix(strings.TrimSpace(value), "}")
}

func (n *RabbitMQNode) write(path, text string) {
	n.t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// ownPortMapper starts an epmd for one node and returns its address. Otherwise the node
// would start one that never ends.
func ownPortMapper(t testing.TB, dir string) string {
	t.Helper()
	addr, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	run, err := startIn(dir, nil, erlangProgram("epmd"), "-address", "127.0.0.1", "-port", port(addr))
	if err != nil {
		t.Fatalf("start epmd: %v", err)
	}
	t.Cleanup(run.Kill)
	for deadline := time.Now().Add(timeout); ; time.Sleep(5 * time.Millisecond) {
		conn, err := net.Dial("tcp", addr)
		if err == nil {
			_ = conn.Close()
			return addr
		}
		if time.Now().After(deadline) {
			t.Fatalf("start epmd: %v: %s", err, printed(run))
		}
	}
}

func pingRabbitMQ(url string) error {
	conn, err := amqp.Dial(url)
	if err != nil {
		return err
	}
	return conn.Close()
}
