package sqlite

import "golang.org/x/sys/unix"

// openEvents tells whether any process has opened or deleted a file in a directory.
type openEvents struct {
	inotify int // negative if there is none
}

func watchOpens(directory string) (events openEvents) {
	var err error
	if events.inotify, err = unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC); err != nil {
		return openEvents{inotify: -1}
	}
	if _, err := unix.InotifyAddWatch(events.inotify, directory, unix.IN_OPEN|unix.IN_DELETE); err != nil {
		events.close()
	}
	return events
}

// happened reports whether a file may have been opened or deleted since the last call.
func (e *openEvents) happened() bool {
	var events [1024]byte
	for happened := false; ; happened = true {
		if n, err := unix.Read(e.inotify, events[:]); n <= 0 {
			return happened || err != unix.EAGAIN
		}
	}
}

func (e *openEvents) close() {
	unix.Close(e.inotify)
	e.inotify = -1
}
