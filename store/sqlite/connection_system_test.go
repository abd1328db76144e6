//go:build system || soak

package sqlite_test

import (
	"os"
	"os/exec"
	"testing"
)

func TestWithoutAFolderForTemporaryFiles(t *testing.T) {
	t.Parallel()
	st, path := newFile(t)
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), childVariable+"=no temp folder", childFileVariable+"="+path, "SQLITE_TMPDIR=.")
	if out, err := child.CombinedOutput(); err != nil || string(out) != "1000 cancelled, 1000 pruned\n" {
		t.Errorf("got %q, %v", out, err)
	}
	if got := text(t, st.DB(), `PRAGMA temp_store`); got != "0" {
		t.Errorf("with such a folder, temp_store is %s: the application's large sorts would fill the memory", got)
	}
}
