package primary

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// watched is a connection that reports requests without an answer.
type watched struct {
	net.Conn
	waiting atomic.Bool
	timer   *time.Timer
	forget  func() bool
}

// dialWatched returns a connection that is closed when life ends. It calls late repeatedly while
// the dial or a request has no answer.
func dialWatched(
	ctx, life context.Context, late func(), dial func(context.Context) (net.Conn, error),
) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(life, cancel)()
	w := new(watched)
	w.timer = time.AfterFunc(examineAfter, func() {
		if w.waiting.Load() {
			w.timer.Reset(examineAfter)
			late()
		}
	})
	w.waiting.Store(true)
	defer w.waiting.Store(false)
	conn, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	w.Conn = conn
	w.forget = context.AfterFunc(life, func() { conn.Close() })
	return w, nil
}

func (w *watched) Write(data []byte) (int, error) {
	if !w.waiting.Swap(true) {
		w.timer.Reset(examineAfter)
	}
	n, err := w.Conn.Write(data)
	if err != nil {
		w.waiting.Store(false)
	}
	return n, err
}

func (w *watched) Read(data []byte) (int, error) {
	defer w.waiting.Store(false)
	return w.Conn.Read(data)
}

func (w *watched) Close() error {
	w.waiting.Store(false)
	w.forget()
	return w.Conn.Close()
}
