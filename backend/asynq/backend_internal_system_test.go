//go:build system || soak

package asynq

import (
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
)

// The pipeline must leave the same keys in Redis as Asynq's own client.
func TestEnqueueLikeAsynqsClient(t *testing.T) {
	t.Parallel()
	ours, theirs := miniredis.RunT(t), miniredis.RunT(t)
	b, err := Open("redis://" + ours.Addr() + "?dial_timeout=1m&read_timeout=1m")
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	client := asynq.NewClient(asynq.RedisClientOpt{Addr: theirs.Addr(), DialTimeout: time.Minute, ReadTimeout: time.Minute})
	defer client.Close()
	message := waybill.Message{DeliveryID: 42, ClaimedBy: "relay:{1}:ab", ClaimedAt: time.UnixMicro(1_764_500_000_000_001).UTC()}
	if err := b.Enqueue(t.Context(), "mail", []waybill.Message{message}); err != nil {
		t.Fatal(err)
	}
	body := `{"delivery_id":42,"claimed_by":"relay:{1}:ab","claimed_at":"2025-11-30T10:53:20.000001Z"}`
	_, err = client.Enqueue(asynq.NewTask("waybill:deliver", []byte(body)),
		asynq.Queue("mail"), asynq.TaskID(taskID(message)), asynq.MaxRetry(0), asynq.Timeout(longTimeout))
	if err != nil {
		t.Fatal(err)
	}
	for _, server := range []*miniredis.Miniredis{ours, theirs} {
		server.HDel("asynq:{mail}:t:42:relay:{1}:ab:1764500000000001", "pending_since")
	}
	if got, want := ours.Dump(), theirs.Dump(); got != want {
		t.Errorf("Redis has\n%s\nand with Asynq's client\n%s", got, want)
	}
}
