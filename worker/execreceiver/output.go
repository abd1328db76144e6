package execreceiver

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// output reads what a program and its children write. The pipes of os/exec would close soon after the program has
// exited, and a child that is still working would then die of SIGPIPE.
type output struct {
	readers, writers []*os.File
	reading          sync.WaitGroup
}

// pipe sets a stream of a command to a pipe that is copied to w.
func (o *output) pipe(stream *io.Writer, w io.Writer) error {
	reader, writer, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("create a pipe: %w", err)
	}
	*stream = writer
	o.readers, o.writers = append(o.readers, reader), append(o.writers, writer)
	o.reading.Go(func() { _, _ = io.Copy(w, reader) })
	return nil
}

// close returns when all processes have closed the output, or at the deadline. You can call it again.
func (o *output) close(deadline time.Time) {
	closeAll(o.writers)
	// Even after the deadline, what is already in the pipes has to be read.
	late := time.AfterFunc(max(time.Until(deadline), shortestRead), func() { closeAll(o.readers) })
	o.reading.Wait()
	late.Stop()
	closeAll(o.readers)
}

const shortestRead = 10 * time.Millisecond

func closeAll(files []*os.File) {
	for _, file := range files {
		file.Close()
	}
}
