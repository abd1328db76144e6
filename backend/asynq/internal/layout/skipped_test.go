package layout

import (
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/services"
)

func TestReadOnlyUserReadsTheTotalAfterAReset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		services.RequireRedis(t)
		b := setup(t)
		wantTotal := func(want int) {
			t.Helper()
			total, err := b.queue.ProcessedTotal(b.ctx)
			b.must(err)
			b.equal("the total", want, total)
		}
		b.must(b.send(b.copyOf("a", "id", "claim", CopyOptions{})))
		b.feed(b.queue.NewFeeder(), 1)
		b.must(b.redis.Set(b.ctx, b.queue.processedKey(), 10, 0).Err())
		b.must(b.queue.CountSkipped(b.ctx, "id", "claim"))
		b.must(b.redis.Incr(b.ctx, b.queue.processedKey()).Err()) // as Asynq does for the copy
		wantTotal(10)

		b.must(b.redis.Set(b.ctx, b.queue.processedKey(), 2, 0).Err())
		b.must(b.redis.Do(b.ctx, "ACL", "SETUSER", "default", "-@write").Err()) // the test has its own server
		defer b.redis.Do(b.ctx, "ACL", "SETUSER", "default", "+@all")
		wantTotal(2)
	})
}
