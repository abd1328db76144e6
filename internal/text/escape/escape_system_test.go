//go:build system || soak

package escape

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellReadsWhatATerminalShows(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"sh", "bash"} {
		script, want := `printf '<%s>'`, ""
		for _, text := range texts {
			if shell == "bash" || !strings.Contains(text, "\n") { // $'\n' needs POSIX 2024
				script, want = script+" "+Shell(text), want+"<"+text+">"
			}
		}
		got, err := exec.CommandContext(t.Context(), shell, "-c", Terminal(script)).CombinedOutput()
		if err != nil || string(got) != want {
			t.Errorf("%s reads %q, %v\nwant %q", shell, got, err, want)
		}
	}
}
