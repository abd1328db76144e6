package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

var (
	// Commands in the Compose, Kubernetes, systemd and cron files.
	commandLists = regexp.MustCompile(`(?m)^\s*(?:command|test): \[(?:CMD, )?((?:bridge|worker)\b[^\]]*)\]`)
	commandLines = regexp.MustCompile(`(?:ExecStart=|exec )/usr/local/bin/((?:bridge|worker) [^>\n]*)`)
	gracePeriods = regexp.MustCompile(`(?:terminationGracePeriodSeconds: |stop_grace_period: |TimeoutStopSec=)(\d+)`)
	environment  = regexp.MustCompile(`WAYBILL_[A-Z_]+`)
)

// The files in deploy use commands, flags and variables that exist.
func TestDeployFiles(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../deploy/*")
	if err != nil || len(files) < 8 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	commands := 0
	for _, path := range files {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue // package metrics tests the alerts and the dashboard
		}
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text := string(data)
		var found [][]string
		for _, match := range commandLists.FindAllStringSubmatch(text, -1) {
			found = append(found, strings.Fields(strings.NewReplacer(",", " ", `"`, "").Replace(match[1])))
		}
		for _, match := range commandLines.FindAllStringSubmatch(text, -1) {
			found = append(found, strings.Fields(strings.ReplaceAll(match[1], "%i", "mail")))
		}
		var drains []time.Duration
		for _, argv := range found {
			commands++
			if flags := checkCommand(t, path, argv); flags.Lookup("drain") != nil && flags.Lookup("once").Value.String() != "true" {
				drain, err := flags.GetDuration("drain")
				if err != nil {
					t.Fatal(err)
				}
				drains = append(drains, drain)
			}
		}
		checkGracePeriods(t, path, text, drains)
		checkVariables(t, path, text)
		if filepath.Ext(path) == ".yaml" {
			checkYAML(t, path, data)
		}
	}
	if commands < 8 {
		t.Errorf("the files have %d commands, want at least 8", commands)
	}
}

func checkCommand(t *testing.T, path string, argv []string) *pflag.FlagSet {
	t.Helper()
	a := newApp("bridge", waybill.NewRegistry("shop"))
	if argv[0] == "worker" {
		a = newWorker("worker", waybill.NewRegistry("shop"))
	}
	cmd, rest, err := a.root.Find(argv[1:])
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err != nil || cmd.Flags().NArg() > 0 {
		t.Errorf("%s: %v: %v, arguments %v", path, argv, err, cmd.Flags().Args())
	}
	if cmd.Flags().Lookup("once") == nil {
		cmd.Flags().Bool("once", false, "")
	}
	return cmd.Flags()
}

// checkGracePeriods checks that each grace period is 10 seconds longer than the drain.
func checkGracePeriods(t *testing.T, path, text string, drains []time.Duration) {
	t.Helper()
	var want []time.Duration
	for _, match := range gracePeriods.FindAllStringSubmatch(text, -1) {
		seconds, err := strconv.Atoi(match[1])
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, time.Duration(seconds)*time.Second-10*time.Second)
	}
	if !slices.Equal(drains, want) {
		t.Errorf("%s: the drains are %v, want %v for the grace periods", path, drains, want)
	}
}

func checkVariables(t *testing.T, path, text string) {
	t.Helper()
	known := map[string]bool{}
	root := newApp("bridge", waybill.NewRegistry("shop")).root
	for _, cmd := range append([]*cobra.Command{root}, root.Commands()...) {
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) {
			for _, name := range flag.Annotations[variables] {
				known[name] = true
			}
		})
	}
	for _, name := range environment.FindAllString(text, -1) {
		if !known[name] {
			t.Errorf("%s: no command reads %s", path, name)
		}
	}
}

// checkYAML parses the file and loads the receivers in it.
func checkYAML(t *testing.T, path string, data []byte) {
	t.Helper()
	var documents []struct {
		Data map[string]string `yaml:"data"`
	}
	if err := yaml.Load(data, &documents, yaml.WithAllDocuments()); err != nil {
		t.Errorf("%s: %v", path, err)
		return
	}
	if receivers := documents[0].Data["receivers.yaml"]; receivers != "" {
		path = filepath.Join(t.TempDir(), "receivers.yaml")
		if err := os.WriteFile(path, []byte(receivers), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if filepath.Base(path) == "receivers.yaml" {
		if err := declare.Load(waybill.NewRegistry(""), path); err != nil {
			t.Error(err)
		}
	}
}

// The hardening must also fit the commands of receivers, and a file that all processes share.
func TestDeployFilesFitCommandsAndSQLite(t *testing.T) {
	t.Parallel()
	const relay, worker = "waybill-relay@.service", "waybill-worker.service"
	for _, c := range []struct {
		file, line string
		want       int
	}{
		{worker, `MemoryDenyWriteExecute=`, 0}, // it kills runtimes with a JIT, such as Node.js
		{relay, `MemoryDenyWriteExecute=`, 0},  // with --backend local:, a relay runs the commands
		{worker, `User=waybill$`, 1}, {relay, `User=waybill$`, 1},
		{worker, `SystemCallErrorNumber=EPERM$`, 1}, {relay, `SystemCallErrorNumber=EPERM$`, 1},
		{"compose.yaml", `build:`, 1}, {"compose.yaml", `x-waybill:.*\n(  .*\n)*  build:`, 0}, // parallel builds collide
		{"compose.yaml", `tmpfs: \[/tmp\]`, 1}, {"kubernetes.yaml", `- {name: tmp, mountPath: /tmp}`, 1},
	} {
		text, err := os.ReadFile("../deploy/" + c.file)
		if got := len(regexp.MustCompile(`(?m)^ *`+c.line).FindAll(text, -1)); err != nil || got != c.want {
			t.Errorf("%s has %s %d times, want %d: %v", c.file, c.line, got, c.want, err)
		}
	}
}
