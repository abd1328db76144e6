package execreceiver

import "golang.org/x/sys/unix"

func processIDs() (ids []int) {
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all")
	for _, p := range all {
		if p.Proc.P_pid > 0 { // in system calls, 0 means this process
			ids = append(ids, int(p.Proc.P_pid))
		}
	}
	return ids
}

// isUnused can't tell on this system.
func isUnused(int) bool { return false }
