package quiet_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/text/quiet"
)

func TestLogger(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := quiet.Logger(slog.New(slog.NewTextHandler(&out, nil)).With("backend", "river"))
	log.Info("River client started")
	for range 3 {
		log.Error("producer: Error fetching jobs", "err", "connection refused")
		log.With("more", 1).Error("producer: Error fetching jobs")
	}
	log.Warn("Completer error (will retry after sleep 1s)")
	log.Warn("Completer error (will retry after sleep 2s)")
	if strings.Count(out.String(), "level=WARN") != 2 || strings.Count(out.String(), "\n") != 2 {
		t.Errorf("want 2 warnings and nothing else, got\n%s", out.String())
	}
}
