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

// MarkReceiver is the receiver of all marks in table flow_key. A mark has the last event that a claim has chosen for
// a key of a receiver with Flow.Latest. The empty name sorts first in every collation, so an index can skip all marks.
const MarkReceiver = ""

// MarkKey returns the held_at of a key's mark.
func MarkKey(receiver string, key Key) Key { return KeyOf(fmt.Sprintf("%d %s", key, receiver)) }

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
