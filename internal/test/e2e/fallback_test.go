//go:build system || soak

package e2e

import "testing"

// Processes start, work and stop with the fallback alone.
func TestFallbackWithoutFirstQueue(t *testing.T) {
	t.Parallel()
	b := setup(t, long, long)
	b.env = append(b.env, "WAYBILL_FALLBACK_BACKEND=river:")
	b.run("shop", "migrate")
	b.redis.Kill()
	relay, worker := b.start("shop", "relay"), b.start("shop", "worker")
	b.up(relay)
	b.up(worker)
	b.fire(20)
	b.settlesUndisturbed(20)
	b.stop(relay)
	b.stop(worker)
}
