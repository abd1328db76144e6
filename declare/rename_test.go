package declare_test

import (
	"strings"
	"testing"
)

func TestMistakesInRenamesAndEvents(t *testing.T) {
	t.Parallel()
	const first = "receivers:\n- {key: a, renamed_from: old, event: x, exec: [run]}\n"
	for rest, want := range map[string]string{
		"- {key: old, event: x, exec: [run]}":                       "line 3 also has the key old",
		"- {key: b, renamed_from: [c, old], event: x, exec: [run]}": "line 2 also has the key old",
		"- {key: b, renamed_from: b, event: x, exec: [run]}":        "line 3 also has the key b",
		"- {key: b, renamed_from: [''], event: x, exec: [run]}":     "a key is empty",
		"events: {x: {delete: true}}":                               "use succeeded or settled",
		"events: {x: {delet: settled}}":                             "did you mean delete?",
		"events: {order.*: {delete: settled}}":                      "name each event",
	} {
		reg, err := load(t, first+rest)
		if err == nil || !strings.Contains(err.Error(), want) || len(reg.Receivers("")) > 0 {
			t.Errorf("%s: got %v, want %q and no receivers", rest, err, want)
		}
	}
}
