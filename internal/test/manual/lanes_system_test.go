//go:build system || soak

package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
)

// shell runs the commands of a page in an empty folder, with this test binary as bridge.
type shell struct {
	*testing.T
	dir string
	env []string
}

func newShell(t *testing.T, store, queue, receivers string) *shell {
	s := &shell{T: t, dir: t.TempDir()}
	program, err := os.Executable()
	s.must(err)
	s.must(os.Symlink(program, filepath.Join(s.dir, "bridge")))
	s.must(os.WriteFile(filepath.Join(s.dir, "receivers.yaml"), []byte(receivers), 0o600))
	s.env = []string{
		asBridge + "=yes", "PATH=" + s.dir + ":" + os.Getenv("PATH"),
		"WAYBILL_STORE=" + store, "WAYBILL_BACKEND=" + queue, "WAYBILL_RECEIVERS=receivers.yaml",
	}
	return s
}

func (s *shell) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shell) command(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// run returns the output of a script, and fails unless its last command succeeds.
func (s *shell) run(script string) string {
	s.Helper()
	out, err := s.command(script).CombinedOutput()
	if err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func TestRelayForEachLane(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(pages(t)["operate/deploy.md"], "## A relay for each lane")
	section, _, _ = strings.Cut(section, "\n## ")
	s := newShell(t, services.Migrated(t), services.OwnRedis(t).URL, `
service: shop
receivers:
  - {key: stock.reserve, event: order.placed, exec: [sh, -c, "cat >>stock"]}
  - key: mail.receipt
    event: order.placed
    lane: mail
    exec: {command: [sh, -c, "cat >>mail"], env: {TOKEN: '${MAIL_TOKEN}'}}
`)
	s.run("touch stock mail")
	running := map[string]*process.Process{} // by role and lane
	start := func(command, role, lane string) {
		cmd := s.command("exec " + command)
		if role != "relay" && lane == "mail" { // no other process needs the secret
			cmd.Env = append([]string{"MAIL_TOKEN=a-secret"}, cmd.Env...)
		}
		p, err := process.Start(cmd)
		s.must(err)
		t.Cleanup(p.Kill)
		running[role+" "+lane] = p
	}
	for _, line := range regexp.MustCompile(`(?m)^    (bridge (relay|worker) --lane (\w+).*) &$`).FindAllStringSubmatch(section, -1) {
		start(line[1], line[2], line[3])
	}
	if len(running) != 4 {
		t.Fatalf("the page starts %d processes, want 4", len(running))
	}
	poll.Until(t, "each lane has a relay and a worker", func() bool {
		return len(regexp.MustCompile(`(?m)^(default|mail) .* 1 +1\b`).FindAllString(s.run("bridge lanes"), -1)) == 2
	})
	has := func(file, order string) bool { return strings.Contains(textOf(t, filepath.Join(s.dir, file)), order) }
	s.run("bridge fire order.placed --payload 1")
	poll.Until(t, "both lanes deliver", func() bool { return has("stock", "1") && has("mail", "1") })

	relay := running["relay mail"]
	relay.Signal(syscall.SIGTERM)
	if !relay.Wait(time.Minute) || relay.Status() != 0 {
		t.Fatalf("the relay does not stop as it should:\n%s", relay.Log())
	}
	s.run("bridge fire order.placed --payload 2")
	poll.Until(t, "the other lane continues", func() bool { return has("stock", "2") })
	if has("mail", "2") {
		t.Error("the lane mail has delivered without its relay")
	}

	start("bridge relay --all-lanes", "relay", "all")
	poll.Until(t, "a relay for all lanes serves the separate worker", func() bool { return has("mail", "2") })

	for _, p := range running {
		p.Signal(syscall.SIGTERM)
		p.Wait(time.Minute)
	}
	for _, line := range regexp.MustCompile(`(?m)^    (bridge run --lane (\w+).*) &$`).FindAllStringSubmatch(section, -1) {
		start(line[1], "run", line[2])
	}
	s.run("bridge fire order.placed --payload 3")
	poll.Until(t, "one process for each lane is enough", func() bool { return has("stock", "3") && has("mail", "3") })
}
