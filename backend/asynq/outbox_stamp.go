package asynq

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend/asynq/internal/layout"
)

// messageIn returns the message in the headers of a task, if they have one.
func messageIn(task *asynq.Task) (message waybill.Message, ok bool) {
	headers := task.Headers()
	id, err := strconv.ParseInt(headers[layout.DeliveryHeader], 10, 64)
	at, errAt := strconv.ParseInt(headers[layout.ClaimedAtHeader], 10, 64)
	return waybill.Message{DeliveryID: id, ClaimedBy: headers[layout.ClaimedByHeader], ClaimedAt: time.UnixMicro(at).UTC()}, err == nil && errAt == nil
}

// fingerprint stands for a queue or an id in a stamp.
func fingerprint(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
