package execreceiver

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// output reads what a program and its children write, for as long as any of them keeps it open. The pipes of os/exec
// would close soon after the program has exited, and a child or a daemon would then die of SIGPIPE.
type output struct {
	writers []*os.File
	drained []chan struct{} // closed when all processes have closed a pipe

	mu       sync.Mutex
	finished bool // so further output is discarded
}

// pipe sets a stream of a command to a pipe that is copied to w.
func (o *output) pipe(stream *io.Writer, w io.Writer) error {
	reader, writer, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("create a pipe: %w", err)
	}
	drained := make(chan struct{})
	*stream = writer
	o.writers, o.drained = append(o.writers, writer), append(o.drained, drained)
	go func() {
		defer close(drained)
		defer reader.Close()
		_, _ = io.Copy(untilFinished{o, w}, reader)
	}()
	return nil
}

type untilFinished struct {
	*output
	w io.Writer
}

func (u untilFinished) Write(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.finished {
		return len(p), nil
	}
	return u.w.Write(p)
}

// closeWriters closes this process's copies of the ends that the program writes to.
func (o *output) closeWriters() {
	for _, writer := range o.writers {
		writer.Close()
	}
}

// finish stops copying when all processes have closed the output, or at the deadline.
func (o *output) finish(deadline time.Time) {
	const shortestRead = 10 * time.Millisecond // for what is already in the pipes
	late := make(chan struct{})
	defer time.AfterFunc(max(time.Until(deadline), shortestRead), func() { close(late) }).Stop()
	for _, drained := range o.drained {
		select {
		case <-drained:
		case <-late:
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finished = true
}
