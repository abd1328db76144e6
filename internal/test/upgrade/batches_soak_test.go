//go:build soak

package upgrade_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/waybill-go/waybill/batch"
	"github.com/waybill-go/waybill/internal/test/poll"
	"github.com/waybill-go/waybill/internal/test/process"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/soak"
)

// gallery is the destination of photos and albums. It rejects every fifth photo.
type gallery struct {
	sync.Mutex
	photos  map[string]map[int]bool // that have arrived, by album
	results map[string]map[string]batch.Result
	early   []string
}

const photosOfAlbum = 20

func (g *gallery) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var event struct {
		batch.Result
		Album string
		Photo int
	}
	if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
		return // the worker was killed
	}
	time.Sleep(20 * time.Millisecond)
	g.Lock()
	defer g.Unlock()
	if event.Album == "" {
		if len(g.photos[event.Name]) < photosOfAlbum {
			g.early = append(g.early, event.Name)
		}
		g.results[event.Name][r.Header.Get("Idempotency-Key")] = event.Result
		return
	}
	g.photos[event.Album][event.Photo] = true
	if event.Photo%5 == 0 {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

// Both releases start batches, run their members and end them, while relays and workers of both are killed.
func TestBatchesWithKillsAndWorkersOfAnEarlierRelease(t *testing.T) {
	released, current := buildBridges(t)
	onTheWallClock(t, func(b *testBundle) {
		g := &gallery{photos: map[string]map[int]bool{}, results: map[string]map[string]batch.Result{}}
		destination := httptest.NewServer(g)
		b.Cleanup(destination.Close)
		file := filepath.Join(b.TempDir(), "receivers.yaml")
		b.must(os.WriteFile(file, fmt.Appendf(nil, `
service: gallery
lanes: {default: {queue: batches-%[2]d, queue_lease: 10s}}
receivers:
- {key: resize, event: photo, max_attempts: 1, lease: 5s, http: '%[1]s'}
- {key: publish, event: album, lease: 5s, http: '%[1]s'}`, destination.URL, time.Now().UnixNano()), 0o600))
		flags := []string{"--store", b.options.URL, "--receivers", file, "--backend", services.Redis(b)}
		b.migrate()

		commands := [][]string{{current, "relay"}, {released, "relay"}, {current, "worker"}, {released, "worker"}}
		running := make([]*process.Process, len(commands))
		start := func(i int) {
			var err error
			running[i], err = process.Start(exec.Command(commands[i][0], slices.Concat(commands[i][1:], flags)...))
			b.must(err)
			b.Cleanup(running[i].Kill)
		}
		for i := range commands {
			start(i)
		}
		random := rand.New(rand.NewPCG(75, 0))
		albums := soak.Longer(40)
		for n := range albums {
			name := fmt.Sprint("album-", n)
			g.Lock()
			g.photos[name], g.results[name] = map[int]bool{}, map[string]batch.Result{}
			g.Unlock()
			var lines strings.Builder
			for photo := range photosOfAlbum {
				fmt.Fprintf(&lines, `{"name": "photo", "payload": {"album": %q, "photo": %d}}`+"\n", name, photo)
			}
			fire := []string{"fire", "--file", "-", "--then", "album", "--batch-name", name}
			b.command([]byte(lines.String()), []string{current, released}[n%2], append(fire, flags[:4]...)...)
			time.Sleep(time.Duration(random.IntN(1200)) * time.Millisecond)
			if victim := random.IntN(2 * len(commands)); victim < len(commands) {
				running[victim].Kill()
				start(victim)
			}
		}
		poll.Until(b, "all batches have ended, and all deliveries have finished", func() bool {
			const left = "SELECT (SELECT count(*) FROM new.batch WHERE ended_at IS NULL) + (SELECT count(*) FROM new.delivery)"
			return b.rows(left)[0] == "0"
		})

		g.Lock()
		defer g.Unlock()
		b.equal("albums that were published early", g.early, []string(nil))
		for name, results := range g.results {
			b.equal("events after "+name, len(results), 1)
			for _, result := range results {
				b.equal("outcomes of "+name, result.Succeeded+result.Failed, int64(photosOfAlbum))
			}
		}
	})
}
