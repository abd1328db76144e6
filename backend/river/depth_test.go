package river_test

import (
	"testing"
	"time"
)

func TestDepth(t *testing.T) {
	t.Parallel()
	b := setup(t)
	batch := messages(1, 4)
	batch[2].ClaimedAt = batch[2].ClaimedAt.Add(-10 * time.Minute)
	b.enqueue(t, batch)
	b.exec(t, "UPDATE river_job SET scheduled_at = now() + interval '1 hour' WHERE id = 1") // job 1 is not ready
	if err := b.Enqueue(t.Context(), "other", messages(1, 7)); err != nil {
		t.Fatal(err)
	}
	depth, err := b.Depth(t.Context(), queue)
	if err != nil {
		t.Fatal(err)
	}
	if *depth.Ready != 3 || *depth.Running != 0 {
		t.Errorf("%d jobs are ready and %d running, want 3 and 0", *depth.Ready, *depth.Running)
	}
	if *depth.Oldest < 10*time.Minute || *depth.Oldest > 15*time.Minute {
		t.Errorf("the oldest job has waited %s, want 10m", *depth.Oldest)
	}
}

func TestDepthLimit(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.exec(t, "DROP INDEX river_job_args_index, river_job_metadata_index, river_job_kind") // for a faster insert
	b.exec(t, `INSERT INTO river_job (args, kind, max_attempts, queue)
		SELECT '{}', 'waybill.delivery', 1, 'waybill-mail' FROM generate_series(1, 100010)`)
	depth, err := b.Depth(t.Context(), queue)
	if err != nil || *depth.Ready != 100_000 {
		t.Errorf("depth %+v, %v", depth, err)
	}
}

func TestDepthWithForeignJobs(t *testing.T) {
	t.Parallel()
	b := setup(t)
	b.enqueue(t, messages(1, 3))
	for _, ready := range []int{3, 2} {
		if depth, err := b.Depth(t.Context(), queue); err != nil || *depth.Ready != ready || depth.Foreign != (ready == 2) {
			t.Errorf("with %d own jobs of 3: depth %+v, %v", ready, depth, err)
		}
		b.exec(t, "UPDATE river_job SET kind = 'report' WHERE id = 1")
	}
}
