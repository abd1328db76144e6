// Package fire reads the events of the command fire, and writes them in one transaction.
//
// A file can be larger than the memory, and a wrong line must write nothing. A transaction that waits for a
// slow pipe would hold its locks for that time. So the input is read several times, with only some events
// in memory: first to check each line, without a transaction, and then to lock the keys and to write the
// events. The input of a pipe is kept in a temporary file for that.
package fire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"maps"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/textfile"
)

// Event is an event of the flags or of a line.
type Event struct {
	waybill.Event
	DedupeKey string

	line int // 0 for the flags
	size int // of the line
}

// Envelope returns the event as a store takes it.
func (e Event) Envelope() waybill.Envelope {
	return waybill.Envelope{Event: e.Event, DedupeKey: e.DedupeKey}
}

// Check returns why a store would refuse the event. It uses a registry without receivers, because their
// Targets functions may need the transaction.
func (e Event) Check() error {
	_, err := waybill.NewRegistry("").Plan(context.Background(), e.Envelope())
	return err
}

func (e *Event) addDefaults(flags waybill.Event) {
	e.Version = cmp.Or(e.Version, flags.Version)
	e.CorrelationID = cmp.Or(e.CorrelationID, flags.CorrelationID)
	if e.OccurredAt.IsZero() {
		e.OccurredAt = flags.OccurredAt
	}
	if own := e.Headers; len(flags.Headers) > 0 {
		e.Headers = maps.Clone(flags.Headers)
		maps.Copy(e.Headers, own)
	}
}

// Events are the events of one command.
type Events struct {
	Total int

	file  string                              // empty for the event of the flags
	each  func(visit func(Event) error) error // can be called several times
	close func()
}

// One returns the event of the flags.
func One(event Event) *Events {
	return &Events{Total: 1, each: func(visit func(Event) error) error { return visit(event) }, close: func() {}}
}

// Close deletes the copy of a pipe's input.
func (e *Events) Close() { e.close() }

// File is an input with one event in each line.
type File struct {
	In       io.Reader
	Name     string // for errors
	MaxLine  int    // in bytes
	Defaults Event  // for what a line leaves out
	Logger   *slog.Logger
}

// Check reads the whole input, and returns its events or the first mistake.
func (f File) Check(ctx context.Context) (*Events, error) {
	twice := readTwice(ctx, f.In, f.Logger)
	checksum := crc32.NewIEEE()
	total, err := f.count(ctx, io.TeeReader(twice.first, checksum))
	if err != nil {
		twice.close()
		return nil, err
	}
	each := func(visit func(Event) error) error { return f.readAgain(twice.second(), checksum.Sum32(), visit) }
	return &Events{Total: total, file: f.Name, each: each, close: twice.close}, nil
}

func (f File) count(ctx context.Context, in io.Reader) (total int, err error) {
	err = f.eachEvent(in, func(event Event) error {
		total++
		return cmp.Or(ctx.Err(), event.Check())
	})
	if err == nil && total == 0 {
		err = NoEvents(f.Name)
	}
	return total, err
}

// readAgain fails unless the input still has the bytes that were checked.
func (f File) readAgain(in io.Reader, checked uint32, visit func(Event) error) error {
	checksum := crc32.NewIEEE()
	var visitErr error // is not the fault of the line, so it gets no line number
	err := f.eachEvent(io.TeeReader(in, checksum), func(event Event) error {
		visitErr = visit(event)
		return visitErr
	})
	switch {
	case visitErr != nil:
		return visitErr
	case err == nil && checksum.Sum32() != checked:
		return fmt.Errorf("%s changed while it was read: fire it again", f.Name)
	}
	return err
}

// eachEvent calls visit with the event of every line, completed by the defaults.
func (f File) eachEvent(in io.Reader, visit func(Event) error) error {
	unusedKey := f.Defaults.DedupeKey
	empty := true
	err := textfile.Lines(in, f.Name, f.MaxLine, func(number int, line []byte) error {
		event, err := ParseLine(line)
		if err != nil {
			return err
		}
		empty = false
		event.line, event.size = number, len(line)
		event.addDefaults(f.Defaults.Event)
		if event.DedupeKey == "" { // one event is enough, because a duplicate refuses the whole file
			event.DedupeKey = unusedKey
			unusedKey = ""
		}
		return visit(event)
	})
	if err == nil && unusedKey != "" && !empty {
		return errors.New("every line has its own dedupe_key: remove --dedupe-key")
	}
	return WithSizeAdvice(err)
}

// NoEvents returns the error for an empty file.
func NoEvents(name string) error {
	return fmt.Errorf(`%s has no events: write one per line, as in {"name": "order.placed", "payload": {"id": 1}}`, name)
}

// WithSizeAdvice adds the remedy to an error about a line or a payload that is too long.
func WithSizeAdvice(err error) error {
	if errors.Is(err, textfile.ErrTooLong) {
		return fmt.Errorf("%w: if it is one event, raise --max-mib", err)
	}
	return err
}
