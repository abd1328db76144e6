// Package textfile reads text as editors and shells save it: UTF-8 or UTF-16, with or without
// a byte order mark, and with any kind of line end. The result is UTF-8.
//
// Every function has a limit, because a wrong path can name a device without an end.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"unicode/utf8"
)

// Error is a mistake in one line. Those of this package never quote the line, because it can
// have a secret.
type Error struct {
	Name string
	Line int
	Err  error
}

func (e *Error) Error() string { return fmt.Sprintf("%s:%d: %v", e.Name, e.Line, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// ErrTooLong is part of the error for a file or line above the limit.
var ErrTooLong = errors.New("is longer")

// Read returns a file of at most limit bytes, with \n as its line end. A mistake in the text
// is an *Error.
func Read(path string, limit int) ([]byte, error) { return read(path, limit, checkUTF8) }

// ReadLoose is Read for formats that need only ASCII. It keeps bytes that are not UTF-8, because
// a comment can have any encoding.
func ReadLoose(path string, limit int) ([]byte, error) {
	return read(path, limit, func([]byte) error { return nil })
}

func read(path string, limit int, check func(line []byte) error) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return readAll(file, path, limit, check)
}

// ReadAll is Read for an input that is open.
func ReadAll(in io.Reader, name string, limit int) ([]byte, error) {
	return readAll(in, name, limit, checkUTF8)
}

func readAll(in io.Reader, name string, limit int, check func(line []byte) error) ([]byte, error) {
	var parts partsWriter
	length, err := io.Copy(&parts, io.LimitReader(in, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if length > int64(limit) {
		return nil, fmt.Errorf("%s %w than %s", name, ErrTooLong, size(limit))
	}
	raw := trimTerminator(bytes.Join(parts, nil))
	text := make([]byte, 0, len(raw))
	err = split(bytes.NewReader(raw), name, math.MaxInt, func(number int, line []byte) error {
		if number > 1 {
			text = append(text, '\n')
		}
		text = append(text, line...)
		return check(line)
	})
	if err != nil {
		return nil, err
	}
	return text, nil
}

// partsWriter keeps each write, because a growing buffer needs several times its size.
type partsWriter [][]byte

func (w *partsWriter) Write(p []byte) (int, error) {
	*w = append(*w, bytes.Clone(p))
	return len(p), nil
}

// Lines calls each for every line that is not blank, without the white space around it. A line
// has at most limit bytes, and is valid only during the call. An error of each becomes an *Error.
func Lines(in io.Reader, name string, limit int, each func(number int, line []byte) error) error {
	return split(in, name, limit, func(number int, line []byte) error {
		if err := checkUTF8(line); err != nil {
			return err
		}
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			return nil
		}
		return each(number, line)
	})
}

// RawLines is Lines for tables. It keeps white space, which can separate columns, and bytes that are not UTF-8.
func RawLines(in io.Reader, name string, limit int, each func(number int, line []byte) error) error {
	return split(in, name, limit, each)
}

const bufferSize = 64 << 10

// split calls each for the text before, between and after the line ends.
func split(in io.Reader, name string, limit int, each func(number int, line []byte) error) error {
	text, err := decode(in)
	if err != nil {
		return &Error{name, 1, err}
	}
	for number, last := 0, false; !last; {
		line, err := readLine(text, limit)
		last = errors.Is(err, io.EOF)
		if err != nil && !last {
			return &Error{name, number + 1, err}
		}
		// A single \r ends a line only in a file without \n, because it is white space in JSON.
		lines := slices.Values([][]byte{line})
		if last && number == 0 {
			lines = bytes.SplitSeq(line, []byte("\r"))
		}
		for line := range lines {
			number++
			if err := each(number, line); err != nil {
				return &Error{name, number, err}
			}
		}
	}
	return nil
}

// readLine returns io.EOF with the last line. It joins the parts of a long line at the end, so
// that a refusal needs no more memory than the limit.
func readLine(text *bufio.Reader, limit int) ([]byte, error) {
	var parts [][]byte
	for length := 0; ; {
		part, err := text.ReadSlice('\n')
		if bytes.IndexByte(part, 0) >= 0 {
			return nil, errBinary
		}
		if parts == nil { // in every line, because files can be joined
			part = bytes.TrimPrefix(part, []byte(byteOrderMark))
		}
		if n := len(bytes.TrimSuffix(trimEnd(part), []byte("\r"))); n > 0 && length+n > limit {
			return nil, fmt.Errorf("the line %w than %s", ErrTooLong, size(limit))
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			parts, length = append(parts, bytes.Clone(part)), length+len(part)
			continue
		}
		if parts != nil {
			part = bytes.Join(append(parts, part), nil)
		}
		return trimEnd(part), err
	}
}

func trimEnd(line []byte) []byte {
	if line, ended := bytes.CutSuffix(line, []byte("\n")); ended {
		return bytes.TrimSuffix(line, []byte("\r"))
	}
	return line
}

func checkUTF8(line []byte) error {
	if utf8.Valid(line) {
		return nil
	}
	for column := 1; ; column++ {
		letter, n := utf8.DecodeRune(line)
		if letter == utf8.RuneError && n == 1 {
			return fmt.Errorf("the file is not UTF-8 text at column %d: save it as UTF-8", column)
		}
		line = line[n:]
	}
}

func size(n int) string {
	switch {
	case n%(1<<20) == 0:
		return fmt.Sprintf("%d MiB", n>>20)
	case n%(1<<10) == 0:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d bytes", n)
}
