//go:build system || soak

package upgradesteps

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/test/release"
	"github.com/waybill-go/waybill/internal/test/snippets"
)

const advice = "This worked with the last release. Keep it working, or add an upgrade step to CHANGELOG.md, as " +
	"`go doc ./internal/test/upgradesteps` describes."

type testBundle struct {
	old, checkout string            // the folders of the last release and of the checkout
	pages         map[string]string // the manual of the last release, by path
	steps         steps
}

func setup(t *testing.T) *testBundle {
	t.Helper()
	b := &testBundle{old: release.Files(t, release.Last), checkout: release.Files(t, release.Checkout)}
	b.pages = filesIn(t, b.old, "docs", ".md")
	b.pages["README.md"] = read(t, b.old, "README.md")
	var err error
	b.steps, err = stepsSince(read(t, b.old, "CHANGELOG.md"), read(t, b.checkout, "CHANGELOG.md"))
	check(t, err)
	return b
}

func TestManualOfTheLastRelease(t *testing.T) {
	b := setup(t)
	// The steps are applied outside the subtests, so that they also match if -run only selects some of those.
	examples := filesIn(t, b.old, "examples", ".go")
	for path, text := range examples {
		if strings.HasSuffix(path, "_test.go") { // they use internal packages, which users can't
			delete(examples, path)
		} else {
			examples[path] = b.steps.apply(text)
		}
	}
	code, names := b.blocks(t, "go", b.steps.apply), b.steps.apply(read(t, b.old, "internal/test/manual/testdata/names.go"))
	receivers := append(b.blocks(t, "yaml", b.steps.applyToReceivers), b.deployedReceivers(t)...)
	commands := b.commandLines(t)
	for _, text := range b.steps.unmatched() {
		t.Errorf("this step in CHANGELOG.md matches nothing in the last release's manual and examples: correct it, "+
			"or describe the change without a diff block:\n%s", text)
	}

	for name, try := range map[string]func(*testing.T) error{
		"examples":  func(t *testing.T) error { return b.compileExamples(t, examples) },
		"go":        func(t *testing.T) error { return snippets.Compile(t, code, names) },
		"receivers": func(t *testing.T) error { return snippets.Load(t, receivers) },
	} {
		t.Run(name, func(t *testing.T) {
			if err := try(t); err != nil {
				t.Errorf("%v\n%s", err, advice)
			}
		})
	}
	t.Run("commands", func(t *testing.T) { b.runCommands(t, commands) })
}

func (b *testBundle) blocks(t *testing.T, language string, upgrade func(string) string) []snippets.Block {
	t.Helper()
	blocks := snippets.Blocks(b.pages, language)
	if len(blocks) == 0 {
		t.Fatalf("the manual of the last release doesn't have any %s blocks", language)
	}
	for i := range blocks {
		blocks[i].Text = upgrade(blocks[i].Text)
	}
	return blocks
}

// inConfigMap matches the indented text of a receivers file in a manifest for Kubernetes.
var inConfigMap = regexp.MustCompile(`(?m)^  receivers\.yaml: \|\n((?:    .*\n)+)`)

// deployedReceivers returns the receivers files in the last release's folder deploy, after the upgrade steps.
func (b *testBundle) deployedReceivers(t *testing.T) []snippets.Block {
	t.Helper()
	const file, manifest = "deploy/receivers.yaml", "deploy/kubernetes.yaml"
	found := inConfigMap.FindStringSubmatch(read(t, b.old, manifest))
	if found == nil {
		t.Fatalf("%s of the last release doesn't have a receivers file: correct inConfigMap", manifest)
	}
	unindented := regexp.MustCompile(`(?m)^    `).ReplaceAllString(found[1], "")
	return []snippets.Block{
		{Page: file, Line: 1, Text: b.steps.applyToReceivers(read(t, b.old, file))},
		{Page: manifest, Line: 1, Text: b.steps.applyToReceivers(unindented)},
	}
}

// compileExamples compiles the files in place of the checkout's examples. It doesn't link them, which would take much
// longer and can't reveal anything more.
func (b *testBundle) compileExamples(t *testing.T, examples map[string]string) error {
	dir := t.TempDir()
	replace := map[string]string{}
	for path := range filesIn(t, b.checkout, "examples", ".go") {
		replace[filepath.Join(b.checkout, path)] = "" // hides the file
	}
	for path, text := range examples {
		replace[filepath.Join(b.checkout, path)] = write(t, dir, path, text)
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	check(t, err)
	list := []string{"list", "-export", "-overlay", write(t, dir, "overlay.json", string(text))}

	commands := map[string][]string{"examples": append(list, "./...")}
	for path := range filesIn(t, b.old, "examples", "go.mod") { // make test-newest sets the root module's -modfile
		commands[filepath.Dir(path)] = slices.Concat(list, []string{"-modfile=go.mod", "./..."})
	}
	var all error
	for folder, args := range commands {
		var log strings.Builder
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Stderr = filepath.Join(b.checkout, folder), &log
		if err := cmd.Run(); err != nil {
			all = errors.Join(all, fmt.Errorf("compile %s: %w:\n%s", folder, err, &log))
		}
	}
	return all
}

// filesIn returns the text of the files below a folder of root whose names end with suffix, by their path in root.
func filesIn(t *testing.T, root, folder, suffix string) map[string]string {
	t.Helper()
	files := map[string]string{}
	check(t, fs.WalkDir(os.DirFS(root), folder, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, suffix) {
			files[path] = read(t, root, path)
		}
		return err
	}))
	return files
}

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	check(t, err)
	return string(text)
}

func write(t *testing.T, dir, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
