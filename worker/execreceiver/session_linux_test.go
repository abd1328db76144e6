package execreceiver

import (
	"os/exec"
	"testing"
)

// A list of the processes allocates for each of them.
func TestEmptySessionNeedsNoListOfProcesses(t *testing.T) {
	cmd := exec.Command("true")
	ownSession(cmd)
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	if n := testing.AllocsPerRun(100, func() { membersOf(cmd.Process) }); n > 2 {
		t.Errorf("%v allocations", n)
	}
}
