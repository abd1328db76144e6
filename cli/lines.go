package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/waybill-go/waybill/internal/text/textfile"
)

// maxLine is the size of the longest line in a file, unless fire --max-mib sets another.
const maxLine = 64 << 20

// input is a file or standard input.
type input struct {
	io.Reader
	name  string // for errors
	close func()
}

// openInput opens a file. The path - is standard input.
func openInput(stdin io.Reader, path string) (input, error) {
	if path == "-" {
		return input{stdin, "standard input", func() {}}, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return input{}, fmt.Errorf("%w: correct the path", err)
	}
	return input{file, path, func() { file.Close() }}, nil
}

// readLines calls read with each line of a file that is not blank. Errors begin with the name of
// the file and the number of the line.
func readLines(stdin io.Reader, path string, read func(line []byte) error) error {
	in, err := openInput(stdin, path)
	if err != nil {
		return err
	}
	defer in.close()
	return textfile.Lines(in, in.name, maxLine, func(_ int, line []byte) error { return read(line) })
}
