package cli

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	logWait      = 100 * time.Millisecond // of a writer for its line
	logFlushWait = 2 * time.Second        // of the exit for all lines
	maxLogQueue  = 1 << 20                // bytes
)

// logQueue is standard error of a process whose work must not depend on the reader of its log.
//
// A write to a full pipe blocks, and so would every relay and run that logs. So each line is written
// by its own goroutine, after the previous line. Write normally waits for its line, because the
// last line before a crash is the most important one. While the output is behind, Write does not
// wait, and drops the lines that do not fit into the queue.
type logQueue struct {
	out    io.Writer
	report func(dropped int) // writes directly to out, when the output works again

	mu      sync.Mutex
	last    chan struct{} // closed when the last line is written; nil if none waits
	size    int           // of the waiting lines
	dropped int
}

// Write never fails.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	if q.size >= maxLogQueue {
		q.dropped++
		q.mu.Unlock()
		return len(line), nil
	}
	previous, written := q.last, make(chan struct{})
	q.last = written
	q.size += len(line)
	q.mu.Unlock()

	go q.write(bytes.Clone(line), previous, written)
	if previous == nil {
		await(written, logWait)
	}
	return len(line), nil
}

func (q *logQueue) write(line []byte, previous, written chan struct{}) {
	defer close(written)
	if previous != nil {
		<-previous
	}
	_, err := q.out.Write(line)

	q.mu.Lock()
	defer q.mu.Unlock()
	q.size -= len(line)
	if err != nil {
		q.dropped++
	} else if dropped := q.dropped; dropped > 0 && q.last == written {
		q.dropped = 0
		q.mu.Unlock() // the report can block too
		q.report(dropped)
		q.mu.Lock()
	}
	if q.last == written {
		q.last = nil
	}
}

// flush gives the waiting lines time before the process exits.
func (q *logQueue) flush() {
	q.mu.Lock()
	last := q.last
	q.mu.Unlock()
	if last != nil {
		await(last, logFlushWait)
	}
}

func await(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
	}
}
