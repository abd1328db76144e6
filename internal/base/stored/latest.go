package stored

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

const replacedPrefix = "replaced by delivery "

// ReplacedAnswer returns the answer of a cancelled delivery that a newer one has replaced.
func ReplacedAnswer(by int64) string { return fmt.Sprint(replacedPrefix, by) }

// ReplacedBy is the inverse of ReplacedAnswer. It returns 0 for another answer.
func ReplacedBy(answer string) int64 {
	text, found := strings.CutPrefix(answer, replacedPrefix)
	by, err := strconv.ParseInt(text, 10, 64)
	if !found || err != nil {
		return 0
	}
	return by
}

// NewestEventReceiver is the receiver of the rows in table flow_key that keep a key's newest event. That is the last
// event that a claim has chosen for a key of a receiver with Flow.Latest. The empty name sorts first in every
// collation, so an index can skip all these rows.
const NewestEventReceiver = ""

// NewestEventKey returns the held_at of the row with a key's newest event.
func NewestEventKey(receiver string, key Key) Key { return KeyOf(fmt.Sprintf("%d %s", key, receiver)) }

// TaskOptions are the options of an Asynq task that Flow.Latest needs.
type TaskOptions struct {
	Key     string `json:"key"`
	Delayed bool   `json:"delayed"` // it has a Key, and its time comes from ProcessIn
}

// TaskOptionsOf reads the column headers of an event. It returns the zero value if the event is not a task.
func TaskOptionsOf(headers []byte) TaskOptions {
	var values map[string]string
	var options TaskOptions
	if json.Unmarshal(headers, &values) != nil || json.Unmarshal([]byte(values[AsynqHeader]), &options) != nil {
		return TaskOptions{}
	}
	return options
}
