package sqlite

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/waybill-go/waybill/store/internal/rows"
)

// A session is a read lock on one byte of the database's directory, at the offset of its number. The database itself
// cannot be used, because closing a file ends all of SQLite's locks on it. The lock blocks nothing, because a
// directory cannot have a write lock.

// lockSession returns 0 if the file system has no such locks.
func lockSession(path string) (session int64, unlock func()) {
	directory, err := openDirectory(path)
	if err != nil {
		return 0, func() {}
	}
	lock := unix.Flock_t{Type: unix.F_RDLCK, Start: rows.NewSession(), Len: 1}
	if err := unix.FcntlFlock(directory.Fd(), unix.F_OFD_SETLK, &lock); err == nil {
		session = lock.Start
	}
	return session, func() { directory.Close() }
}

// endedSessions leaves out the sessions that it cannot examine.
func endedSessions(path string, sessions []int64) (ended []int64) {
	directory, err := openDirectory(path)
	if err != nil {
		return nil
	}
	defer directory.Close()
	for _, session := range sessions {
		lock := unix.Flock_t{Type: unix.F_WRLCK, Start: session, Len: 1}
		if err := unix.FcntlFlock(directory.Fd(), unix.F_OFD_GETLK, &lock); err == nil && lock.Type == unix.F_UNLCK {
			ended = append(ended, session)
		}
	}
	return ended
}

func openDirectory(path string) (*os.File, error) {
	if path == memory {
		return nil, errors.ErrUnsupported
	}
	file, err := existing(path)
	if err != nil {
		return nil, err
	}
	return os.Open(filepath.Dir(file))
}
