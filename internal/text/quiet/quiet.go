// Package quiet keeps loops and client libraries from repeating a warning at every attempt.
package quiet

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// quietTime is the shortest time between two equal warnings.
const quietTime = time.Minute

// Logger returns a logger that logs one warning per message and minute, and everything else as
// debug lines.
func Logger(log *slog.Logger) *slog.Logger {
	return slog.New(handler{log.Handler(), new(sync.Map)})
}

type handler struct {
	slog.Handler
	warned *sync.Map // time of the last warning, by message
}

func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	if level < slog.LevelWarn {
		level = slog.LevelDebug
	}
	return h.Handler.Enabled(ctx, level)
}

func (h handler) Handle(ctx context.Context, record slog.Record) error {
	if record.Level >= slog.LevelWarn && !h.repeated(record.Message) {
		record.Level = slog.LevelWarn
	} else {
		record.Level = slog.LevelDebug
	}
	if !h.Enabled(ctx, record.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, record)
}

func (h handler) repeated(message string) bool {
	message, _, _ = strings.Cut(message, "(") // the rest differs with each attempt
	now := time.Now()
	last, found := h.warned.Load(message)
	if found && now.Sub(last.(time.Time)) < quietTime {
		return true
	}
	h.warned.Store(message, now)
	return false
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.warned}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.warned}
}
