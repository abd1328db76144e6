package load

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

// timer sleeps exactly. time.Sleep can take up to 1 ms longer, depending on the other work of the
// process. That would give each system another network.
type timer struct {
	fd   uintptr
	file *os.File
}

func newTimer() (*timer, error) {
	const monotonic = 1
	fd, _, errno := syscall.Syscall(syscall.SYS_TIMERFD_CREATE, monotonic, syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errno != 0 {
		return nil, errno
	}
	return &timer{fd, os.NewFile(fd, "timer")}, nil
}

func (t *timer) sleepUntil(end time.Time) {
	if wait := time.Until(end); wait > 0 {
		setting := struct{ interval, value syscall.Timespec }{value: syscall.NsecToTimespec(int64(wait))}
		if _, _, errno := syscall.Syscall6(syscall.SYS_TIMERFD_SETTIME, t.fd, 0, uintptr(unsafe.Pointer(&setting)), 0, 0, 0); errno == 0 {
			_, _ = t.file.Read(make([]byte, 8))
		}
	}
	time.Sleep(time.Until(end)) // only after an error
}

func (t *timer) close() { t.file.Close() }
