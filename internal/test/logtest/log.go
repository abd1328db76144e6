// Package logtest records log lines for tests.
package logtest

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Log has the lines of one logger. It is safe for use by many goroutines.
type Log struct {
	mu    sync.Mutex
	lines []string
}

// New returns a logger for all levels, and the log with its lines as text.
func New() (*slog.Logger, *Log) {
	l := &Log{}
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug})), l
}

// Write adds a line. The handler calls it once for each.
func (l *Log) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// Lines returns the lines that contain all parts.
func (l *Log) Lines(parts ...string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.lines), func(line string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

// Want fails the test unless n lines contain all parts.
func (l *Log) Want(t testing.TB, n int, parts ...string) {
	t.Helper()
	if found := l.Lines(parts...); len(found) != n {
		t.Errorf("%d lines with %q, want %d; the log:\n%s", len(found), parts, n, strings.Join(l.Lines(), ""))
	}
}
