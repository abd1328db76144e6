package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"

	"github.com/spf13/cobra"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/text/textfile"
)

// fireFile reads its input several times, and keeps only one batch of events in memory. The transaction
// begins after the first time, so that a slow pipe or a wrong line locks nothing.
func (a *app) fireFile(cmd *cobra.Command, f *fireFlags) error {
	in, err := openInput(cmd.InOrStdin(), f.file)
	if err != nil {
		return err
	}
	defer in.close()
	twice := readTwice(cmd.Context(), in.Reader, a.log)
	defer twice.close()
	checked := crc32.NewIEEE()
	total, err := f.check(cmd, io.TeeReader(twice.first, checked), in.name)
	if err != nil {
		return err
	}
	return a.fire(cmd, in.name, total, func(write func(givenEvent) error) error {
		written := crc32.NewIEEE()
		var failed error // is not the fault of the line
		err := f.eachEvent(io.TeeReader(twice.second(), written), in.name, func(event givenEvent) error {
			failed = write(event)
			return failed
		})
		if err == nil && written.Sum32() != checked.Sum32() {
			err = fmt.Errorf("%s changed while it was read: fire it again", in.name)
		}
		return cmp.Or(failed, err)
	})
}

// check returns the number of events, or the first mistake.
func (f *fireFlags) check(cmd *cobra.Command, in io.Reader, name string) (total int, err error) {
	progress := newLineProgress(cmd.ErrOrStderr(), "checked", 0)
	defer progress.clear()
	err = f.eachEvent(in, name, func(event givenEvent) error {
		total++
		progress.add(event.size)
		return cmp.Or(cmd.Context().Err(), event.check())
	})
	if err == nil && total == 0 {
		err = noEvents(name)
	}
	return total, err
}

func noEvents(name string) error {
	return fmt.Errorf(`%s has no events: write one per line, as in {"name": "order.placed", "payload": {"id": 1}}`, name)
}

// check uses a registry without receivers, because their Targets functions may need the transaction.
func (e givenEvent) check() error {
	_, err := waybill.NewRegistry().Plan(context.Background(), e.envelope())
	return err
}

// eachEvent calls each with the event of every line, completed by the flags.
func (f *fireFlags) eachEvent(in io.Reader, name string, each func(givenEvent) error) error {
	key, empty := f.event.dedupeKey, true
	err := textfile.Lines(in, name, f.maxMiB<<20, func(number int, line []byte) error {
		event, err := parseEvent(line)
		if err != nil {
			return err
		}
		event.line, event.size, empty = number, len(line), false
		event.addDefaults(f.event.Event)
		if event.dedupeKey == "" { // one event is enough, because a duplicate refuses the whole file
			event.dedupeKey, key = key, ""
		}
		return each(event)
	})
	if err == nil && key != "" && !empty {
		return errors.New("every line has its own dedupe_key: remove --dedupe-key")
	}
	return withSizeAdvice(err)
}

func (e *givenEvent) addDefaults(flags waybill.Event) {
	e.Version, e.CorrelationID = cmp.Or(e.Version, flags.Version), cmp.Or(e.CorrelationID, flags.CorrelationID)
	if e.OccurredAt.IsZero() {
		e.OccurredAt = flags.OccurredAt
	}
	if own := e.Headers; len(flags.Headers) > 0 {
		e.Headers = maps.Clone(flags.Headers)
		maps.Copy(e.Headers, own)
	}
}
