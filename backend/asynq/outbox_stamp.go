package asynq

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/hibiken/asynq"

	"github.com/waybill-go/waybill"
)

// The headers that a recorded task gets when it is sent.
const (
	idHeader    = "waybill-delivery-id"
	byHeader    = "waybill-claimed-by"
	atHeader    = "waybill-claimed-at"
	stampHeader = "waybill-task"
)

// sentField marks the Redis hash of a task that a relay has sent. Unlike a header, no client copies it.
const sentField = "waybill"

// messageIn returns the message in the headers of a task, if they have one.
func messageIn(task *asynq.Task) (message waybill.Message, ok bool) {
	headers := task.Headers()
	id, err := strconv.ParseInt(headers[idHeader], 10, 64)
	at, errAt := strconv.ParseInt(headers[atHeader], 10, 64)
	return waybill.Message{DeliveryID: id, ClaimedBy: headers[byHeader], ClaimedAt: time.UnixMicro(at).UTC()}, err == nil && errAt == nil
}

// stamp binds a message to one task of one store, because programs copy headers to other tasks.
type stamp struct {
	claimedAt string // as in atHeader
	queue, id string // fingerprints
	event     string // the UID, which is unique in all stores
}

func (s stamp) String() string { return s.claimedAt + " " + s.queue + " " + s.id + " " + s.event }

// stampIn returns the stamp of a task's message. Relays of release 0.2.0 add none, but they can
// pass on the copied stamp of another claim.
func stampIn(task *asynq.Task) (s stamp, ok bool) {
	parts := strings.Split(task.Headers()[stampHeader], " ")
	if len(parts) < 4 || parts[0] != task.Headers()[atHeader] {
		return stamp{}, false
	}
	return stamp{parts[0], parts[1], parts[2], parts[3]}, true
}

func fingerprint(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}
