package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogThatBlocksForAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lineSize, kept = 1 << 10, maxLogQueue >> 10
		reader, writer := io.Pipe()
		q := &logQueue{out: writer, report: func(dropped int) { fmt.Fprintln(writer, "dropped", dropped) }}
		var want, got strings.Builder
		began := time.Now()
		for n := range kept + 7 {
			line := fmt.Sprintf("%*d\n", lineSize-1, n)
			io.WriteString(q, line)
			if n < kept {
				want.WriteString(line)
			}
		}
		q.flush()
		if took := time.Since(began); took != logWait+logFlushWait {
			t.Errorf("the writer has waited %s, want one wait for a line and one for the exit", took)
		}

		go io.Copy(&got, reader)
		synctest.Wait()
		io.WriteString(q, "the next line\n")
		writer.Close() // Write has waited for its line again
		synctest.Wait()
		if rest, ok := strings.CutPrefix(got.String(), want.String()); !ok || rest != "dropped 7\nthe next line\n" {
			t.Errorf("the first lines are complete: %t; the rest is %.100q", ok, rest)
		}
	})
}
