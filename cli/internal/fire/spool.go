package fire

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
)

// twoReads gives the same bytes twice. Call second after first has ended. Each call starts from the beginning.
type twoReads struct {
	first  io.Reader
	second func() io.Reader
	close  func()
}

// readTwice reads a regular file again, and keeps a copy of any other input.
func readTwice(ctx context.Context, in io.Reader, log *slog.Logger) twoReads {
	if file, ok := in.(*os.File); ok {
		info, err := file.Stat()
		start, unseekable := file.Seek(0, io.SeekCurrent) // a script can have read a part of standard input
		if err == nil && unseekable == nil && info.Mode().IsRegular() && info.Size() > 0 {
			size := info.Size() - start
			return twoReads{
				first:  io.LimitReader(file, size),
				second: func() io.Reader { return io.NewSectionReader(file, start, size) },
				close:  func() {},
			}
		}
	}
	// The goroutine waits for the input, so that a signal ends the command at once.
	received, sent := io.Pipe()
	go func() {
		_, err := io.Copy(sent, in)
		sent.CloseWithError(err)
	}()
	stop := context.AfterFunc(ctx, func() { sent.CloseWithError(ctx.Err()) })
	kept := &spool{log: log}
	return twoReads{first: io.TeeReader(received, kept), second: kept.reader, close: func() {
		stop()
		received.Close()
		kept.remove()
	}}
}

// SpoolMemory is how much of a pipe needs no temporary file.
const SpoolMemory = 1 << 20

// spool keeps the first bytes in memory, and the others in a temporary file.
type spool struct {
	log    *slog.Logger
	head   bytes.Buffer
	file   *os.File
	size   int64 // of the file
	named  bool  // the file is still in its folder
	noFile bool  // as in a container with a read-only file system
}

func (s *spool) Write(p []byte) (int, error) {
	if s.file == nil && !s.noFile && s.head.Len()+len(p) > SpoolMemory {
		s.create()
	}
	if s.file == nil {
		return s.head.Write(p)
	}
	n, err := s.file.Write(p)
	s.size += int64(n)
	if err != nil {
		return n, fmt.Errorf("keep a copy of the input: %w: set TMPDIR to a folder with more space, or give a file", err)
	}
	return n, nil
}

func (s *spool) create() {
	file, err := os.CreateTemp("", "waybill-fire-")
	if err != nil {
		s.noFile = true
		s.log.Warn("the input stays in memory: set TMPDIR to a writable folder", "error", err)
		return
	}
	// Without a name, a killed process leaves no payloads behind. Windows refuses this.
	s.named = os.Remove(file.Name()) != nil
	s.file = file
}

func (s *spool) reader() io.Reader {
	head := bytes.NewReader(s.head.Bytes())
	if s.file == nil {
		return head
	}
	return io.MultiReader(head, io.NewSectionReader(s.file, 0, s.size))
}

func (s *spool) remove() {
	if s.file != nil {
		s.file.Close()
	}
	if s.named {
		os.Remove(s.file.Name())
	}
}
