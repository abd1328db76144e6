package sqlite

import (
	"unsafe"

	"golang.org/x/sys/unix"
	"modernc.org/libc"
	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"
)

// SQLite takes POSIX locks, which belong to the process. Two SQLite libraries in one process therefore don't see each
// other's locks: they write at the same time, and one deletes the write-ahead log of the other. Linux also has locks
// that belong to an open file description (OFD), and those conflict with all POSIX locks, even in the same process. So
// if our library takes OFD locks, a second library sees them just as another process does.
//
// The driver can do that for the database, but not for the index of the write-ahead log (the file that ends in -shm),
// which has the write lock. For that file we replace fcntl, as SQLite allows with xSetSystemCall. That is enough,
// because a library opens the index only once for all its connections.
//
// Both settings apply to the whole process and have to precede its first lock, which is why this can't wait for Open.
func init() {
	if _, err := sqlite.OFDLocking(true); err != nil {
		return // another package's init has used a database, so refuseRival takes over
	}
	tls := libc.NewTLS()
	defer tls.Close()
	// Looking up the VFS initializes SQLite, and the program could then no longer configure it. This option does nothing,
	// but it fails if SQLite is initialized already.
	if lib.Xsqlite3_config(tls, lib.SQLITE_CONFIG_PCACHE, 0) == lib.SQLITE_OK {
		defer lib.Xsqlite3_shutdown(tls)
	}
	name, err := libc.CString("fcntl")
	if err != nil {
		panic(err) // out of memory
	}
	defer libc.Xfree(tls, name)
	vfs := lib.Xsqlite3_vfs_find(tls, 0)
	methods := cast[*lib.Tsqlite3_vfs](vfs)
	get := cast[func(*libc.TLS, uintptr, uintptr) uintptr](methods.FxGetSystemCall)
	set := cast[func(*libc.TLS, uintptr, uintptr, uintptr) int32](methods.FxSetSystemCall)
	plainFcntl = cast[fcntlFunc](get(tls, vfs, name))
	set(tls, vfs, name, cast[uintptr](fcntlFunc(fcntl)))
}

type fcntlFunc = func(tls *libc.TLS, fd, command int32, args uintptr) int32

var plainFcntl fcntlFunc

// The bytes of the index that SQLite locks (https://sqlite.org/walformat.html). It never locks these in a database.
const firstIndexLock, lastIndexLock = 120, 128

// fcntl turns the POSIX locks on an index into OFD locks, unless the program or the kernel has turned those off for the
// database. That is decided for good at the process's first lock, which is always on a database.
func fcntl(tls *libc.TLS, fd, command int32, args uintptr) int32 {
	if (command == lib.F_GETLK || command == lib.F_SETLK) && lib.Xmodernc_ofd_locking(tls, -1) == 1 {
		if lock := *cast[**lib.Tflock](args); firstIndexLock <= lock.Fl_start && lock.Fl_start <= lastIndexLock {
			lock.Fl_pid = 0 // as OFD locks require
			if command == lib.F_GETLK {
				return plainFcntl(tls, fd, unix.F_OFD_GETLK, args)
			}
			return plainFcntl(tls, fd, unix.F_OFD_SETLK, args)
		}
	}
	return plainFcntl(tls, fd, command, args)
}

// cast converts between Go's pointers or functions and the uintptr that stands for them in the translated C code.
func cast[To, From any](value From) To { return *(*To)(unsafe.Pointer(&value)) }
