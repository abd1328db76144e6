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

// HasTaskKey reports whether an Asynq task has the option Key. headers is the column of its event.
func HasTaskKey(headers []byte) bool {
	var values map[string]string
	var options struct {
		Key string `json:"key"`
	}
	if json.Unmarshal(headers, &values) != nil || json.Unmarshal([]byte(values[AsynqHeader]), &options) != nil {
		return false
	}
	return options.Key != ""
}
