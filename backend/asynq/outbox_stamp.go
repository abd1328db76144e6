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
	id, errID := strconv.ParseInt(headers[layout.DeliveryHeader], 10, 64)
	at, errAt := strconv.ParseInt(headers[layout.ClaimedAtHeader], 10, 64)
	if errID != nil || errAt != nil {
		return waybill.Message{}, false
	}
	claimedBy := headers[layout.ClaimedByHeader]
	return waybill.Message{DeliveryID: id, ClaimedBy: claimedBy, ClaimedAt: time.UnixMicro(at).UTC()}, true
}

// fingerprint stands for a queue or an id in a stamp.
func fingerprint(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
