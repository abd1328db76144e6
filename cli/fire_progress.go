package cli

import (
	"fmt"
	"io"
	"strings"
	"time"
)

const redrawEvery = 200 * time.Millisecond

// lineProgress counts events in one line of a terminal. It shows nothing for a single batch.
type lineProgress struct {
	out               io.Writer // nil unless it is a terminal
	verb              string
	done, total, size int // total is 0 if it is unknown
	drawn             time.Time
	width             int
}

func newLineProgress(out io.Writer, verb string, total int) *lineProgress {
	if !isTerminal(out) {
		out = nil
	}
	return &lineProgress{out: out, verb: verb, total: total}
}

func (p *lineProgress) add(size int) {
	p.done, p.size = p.done+1, p.size+size
	if p.out == nil || p.done < chunkEvents && p.size < chunkBytes || time.Since(p.drawn) < redrawEvery {
		return
	}
	text := fmt.Sprintf("events %s: %s", p.verb, count(p.done))
	if p.total > 0 {
		text += fmt.Sprintf(" of %s (%d %%)", count(p.total), 100*p.done/p.total)
	}
	fmt.Fprint(p.out, "\r", text)
	p.drawn, p.width = time.Now(), len(text)
}

func (p *lineProgress) clear() {
	if p.width > 0 {
		fmt.Fprint(p.out, "\r", strings.Repeat(" ", p.width), "\r")
	}
}
