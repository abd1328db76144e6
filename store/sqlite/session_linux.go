package sqlite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store/internal/rows"
)

// A session is a read lock on one byte of the database's directory, at the offset of its number. The database itself
// cannot be used, because closing a file ends all of SQLite's locks on it. The lock blocks nothing, because a
// directory cannot have a write lock.

// lockSession returns no number if the file system has no such locks.
func lockSession(path string) (session port.Session, unlock func()) {
	directory, err := openDirectory(path)
	if err != nil {
		return session, func() {}
	}
	lock := unix.Flock_t{Type: unix.F_RDLCK, Start: rows.NewSession(), Len: 1}
	if err := unix.FcntlFlock(directory.Fd(), unix.F_OFD_SETLK, &lock); err == nil {
		session = port.Session{Number: lock.Start, Server: identityOf(directory)}
	}
	return session, func() { directory.Close() }
}

// endedSessions leaves out the sessions that it cannot examine.
func endedSessions(path string, sessions []int64) (ended port.Ended) {
	directory, err := openDirectory(path)
	if err != nil {
		return ended
	}
	defer directory.Close()
	ended.Server = identityOf(directory)
	for _, session := range sessions {
		lock := unix.Flock_t{Type: unix.F_WRLCK, Start: session, Len: 1}
		if err := unix.FcntlFlock(directory.Fd(), unix.F_OFD_GETLK, &lock); err == nil && lock.Type == unix.F_UNLCK {
			ended.Sessions = append(ended.Sessions, session)
		}
	}
	return ended
}

// identityOf tells directories apart, because containers can have the same file in different ones.
func identityOf(directory *os.File) string {
	var stat unix.Stat_t
	if unix.Fstat(int(directory.Fd()), &stat) != nil {
		return ""
	}
	return fmt.Sprint(stat.Dev, " ", stat.Ino)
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
