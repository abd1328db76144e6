package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill"
)

// All commands in the pages must exist, with their flags.
func TestCommandsOnPages(t *testing.T) {
	t.Parallel()
	for line, page := range commandsOnPages(t) {
		a := newApp("bridge", waybill.NewRegistry())
		var out, stderr output
		a.root.SetOut(&out)
		a.root.SetErr(&stderr)
		a.execute(t.Context(), append(strings.Fields(line), "--help"))
		if !strings.Contains(out.String(), "Usage:") || stderr.String() != "" {
			t.Errorf("%s: bridge %s --help prints no usage: %s%s", page, line, &out, &stderr)
		}
	}
}

// commandsOnPages returns a page for each command line.
func commandsOnPages(t *testing.T) map[string]string {
	t.Helper()
	codeBlock := regexp.MustCompile("(?ms)^```(?:console|sh)?\n(.*?)^```$|(?:^    [^\n]*\n)+")
	command := regexp.MustCompile(`(?m)^ *(?:\$ )?bridge ([^#|&\n]*)`)
	lines := map[string]string{}
	for _, pattern := range []string{"../*.md", "../docs/*.md", "../docs/*/*.md"} {
		paths, _ := filepath.Glob(pattern) // the patterns are valid
		for _, path := range paths {
			page, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			code := strings.Join(codeBlock.FindAllString(string(page), -1), "\n")
			for _, found := range command.FindAllStringSubmatch(code, -1) {
				lines[found[1]] = path
			}
		}
	}
	if len(lines) == 0 {
		t.Fatal("the pages have no commands")
	}
	return lines
}
