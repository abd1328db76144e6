//go:build system || soak

package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The tests run the example as a user gets it: copied to an empty module outside the checkout, with the user's versions
// of the clients. The broker is in the tests' own process, because kfake needs a recent franz-go.

// program is the example with certain versions of the clients.
type program struct {
	name             string
	franzGo, kafkaGo string
	commit           string // of the example's files, or empty for the checkout
}

var (
	oldest = program{name: "oldest", franzGo: "v1.4.0", kafkaGo: "v0.4.31"}
	newest = program{name: "newest", franzGo: "latest", kafkaGo: "latest"}
	// This franz-go reuses the sequence numbers of an idempotent write that it has abandoned.
	reusing = program{name: "v1.22.1", franzGo: "v1.22.1", kafkaGo: "latest"}
	// This is the recipe of Waybill 0.10.0.
	previous = program{name: "previous", franzGo: "latest", kafkaGo: "latest", commit: "74301cee"}
)

var (
	modules string   // the folder for the copies
	builds  sync.Map // by program
)

func TestMain(m *testing.M) {
	modules = must(os.MkdirTemp("", "waybill-kafka"))
	defer os.RemoveAll(modules)
	m.Run()
}

// command returns the output of a command, which is also part of its error.
func command(dir string, args ...string) ([]byte, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return out, nil
}

// copy creates the program's module with these files, and returns its folder.
func (p program) copy(files ...string) string {
	dir := must(os.MkdirTemp(modules, p.name))
	for _, name := range files {
		text := must(os.ReadFile(name))
		if p.commit != "" {
			text = must(command(".", "git", "show", p.commit+":./"+name))
			text = bytes.ReplaceAll(text, []byte("NewRegistry()"), []byte(`NewRegistry("shop")`)) // the upgrade step
		}
		must(0, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	const waybill = "github.com/waybill-go/waybill"
	must(command(dir, "go", "mod", "init", "example.com/shop"))
	must(command(dir, "go", "mod", "edit", "-require", waybill+"@v0.0.0", "-replace", waybill+"="+must(filepath.Abs("../.."))))
	must(command(dir, "go", "get", "github.com/twmb/franz-go@"+p.franzGo, "github.com/segmentio/kafka-go@"+p.kafkaGo))
	return dir
}

// build returns the path of the executable.
func (p program) build() string {
	once, _ := builds.LoadOrStore(p, sync.OnceValue(func() string {
		files := []string{"main.go", "outbox.go", "franzgo.go", "kafkago.go", "move.go"}
		if p.commit == "" {
			files = append(files, "switch.go")
		}
		dir := p.copy(files...)
		must(command(dir, "go", "build", "-mod=mod", "-o", "replica"))
		for module, want := range map[string]string{"twmb/franz-go": p.franzGo, "segmentio/kafka-go": p.kafkaGo} {
			got := strings.Fields(string(must(command(dir, "go", "list", "-m", "github.com/"+module))))
			if want != "latest" && got[len(got)-1] != want {
				panic(fmt.Sprintf("the program was built with %s, want %s", got, want))
			}
		}
		return filepath.Join(dir, "replica")
	}))
	return once.(func() string)()
}

// The guide tells you to copy outbox.go and the file of one client. With an older client than we test, that has to fail.
func TestTwoFilesCompileFromTheOldestVersionOn(t *testing.T) {
	older := program{name: "older", franzGo: "v1.3.5", kafkaGo: "v0.4.30"}
	for file, lacks := range map[string]string{"franzgo.go": "UnknownTopicRetries", "kafkago.go": "AllowAutoTopicCreation"} {
		if _, err := command(oldest.copy("outbox.go", file), "go", "list", "-mod=mod", "-export"); err != nil {
			t.Error(err)
		}
		_, err := command(older.copy("outbox.go", file), "go", "list", "-mod=mod", "-export")
		if !strings.Contains(fmt.Sprint(err), lacks) {
			t.Errorf("%s with an older client: got %v, want an error about %s", file, err, lacks)
		}
	}
}
