//go:build unix

package sqlite

import (
	"os"
	"strconv"
	"syscall"
)

// countDescriptors returns how often this process has the file open, or another one that has taken its place. It opens
// neither, because closing a file ends all of SQLite's locks on it.
func countDescriptors(file heldFile) (count int) {
	held := file.opened.Sys().(*syscall.Stat_t)
	current := *held
	_ = syscall.Stat(file.path, &current) // it may have been deleted
	directory, err := os.Open("/dev/fd")
	if err != nil {
		return 0
	}
	defer directory.Close()
	names, _ := directory.Readdirnames(0)
	for _, name := range names {
		var stat syscall.Stat_t
		if fd, err := strconv.Atoi(name); err != nil || syscall.Fstat(fd, &stat) != nil {
			continue
		}
		if stat.Dev == held.Dev && (stat.Ino == held.Ino || stat.Ino == current.Ino) {
			count++
		}
	}
	return count
}
