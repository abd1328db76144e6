package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/waybill-go/waybill/internal/engine/clock"
	"github.com/waybill-go/waybill/ops"
)

const (
	liveEvery   = 2 * time.Second // at least, between two looks at the database
	liveClients = 100             // the others ask for the page from time to time
)

// live sends an event to browsers when the status has changed. All of them share one look at the
// database.
type live struct {
	look    func(context.Context) string
	clients chan struct{}

	mu     sync.Mutex
	status string
	looked time.Time
}

func newLive(look func(context.Context) string) *live {
	return &live{look: look, clients: make(chan struct{}, liveClients)}
}

// status returns a text that is the same until something changes.
func (d *dashboard) status(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	report, err := d.concealedOverview(ctx)
	if err != nil {
		return err.Error() // browsers show it
	}
	receivers := make([]ops.Receiver, len(report.Receivers))
	for i, r := range report.Receivers {
		receivers[i] = ops.Receiver{
			Key: r.Key, Waiting: r.Waiting, Running: r.Running, Retrying: r.Retrying, Failed: r.Failed, Pause: r.Pause,
		}
	}
	text, _ := json.Marshal([]any{report.Problems, receivers, len(report.Processes)})
	return string(text)
}

// now returns the status, which is at most a little older than liveEvery.
func (l *live) now(ctx context.Context) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.looked) >= liveEvery {
		if status := l.look(ctx); ctx.Err() == nil { // otherwise this browser has left, and another one looks
			l.status = status
			l.looked = time.Now()
		}
	}
	return l.status
}

// ServeHTTP writes server-sent events until the browser leaves. An empty one each second keeps
// proxies from closing the connection.
func (l *live) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case l.clients <- struct{}{}:
		defer func() { <-l.clients }()
	default:
		http.Error(w, "too many browsers listen", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // otherwise nginx keeps events back
	client := http.NewResponseController(w)
	defer client.SetWriteDeadline(time.Time{}) // the connection may serve another request
	last := ""
	for {
		text := ":\n\n"
		if now := l.now(r.Context()); now != last {
			last = now
			text = "data: changed\n\n"
		}
		_ = client.SetWriteDeadline(time.Now().Add(timeout)) // not every server has deadlines
		if _, err := fmt.Fprint(w, text); err != nil || client.Flush() != nil {
			return
		}
		if !clock.Sleep(r.Context(), time.Second) {
			return
		}
	}
}
