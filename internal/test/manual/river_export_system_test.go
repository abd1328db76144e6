//go:build system || soak

package manual_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/backend/river"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestPlanningFromRiversJobs(t *testing.T) {
	t.Parallel()
	url, dir := services.Postgres(t), t.TempDir()
	if _, err := river.Migrate(t.Context(), services.Pool(t, url)); err != nil {
		t.Fatal(err)
	}
	services.PostgresExec(t, url, `
INSERT INTO river_job (kind, args, max_attempts, state, scheduled_at, attempted_at, finalized_at)
SELECT 'mail', '{}', 5, 'completed', now() - interval '1h', now() - interval '2s', now() FROM generate_series(1, 90);
INSERT INTO river_job (kind, args, max_attempts, scheduled_at)
SELECT 'mail', '{}', 5, now() + interval '1h' * sign(n - 10.5) FROM generate_series(1, 20) AS n`)
	block := regexp.MustCompile("(?s)(psql .*?)\nbridge ([^\n]*)").FindStringSubmatch(textOf(t, docs+"sizing-files.md"))
	cmd := exec.CommandContext(t.Context(), "sh", "-c", block[1])
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "DATABASE_URL="+url)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out := outputOf(t, dir, block[2]); !strings.HasPrefix(out, "Run 5 workers with 10 slots each.") || !strings.Contains(out, "replays 100 deliveries") {
		t.Errorf("the answer is:\n%s", out)
	}
}
