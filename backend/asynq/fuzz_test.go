package asynq

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/waybill-go/waybill/internal/test/mutate"
)

// A field is what the protobuf library reads.
func FuzzProtoField(f *testing.F) {
	task := protoMessage{}.text(1, "mail").text(2, "{}").text(3, "id").integer(5, 25)
	long := protoMessage{}.text(1, strings.Repeat("x", 130)).text(3, "id")
	mutate.Fuzz(f, 3000, []string{string(task), string(long)}, func(t *testing.T, text string) {
		if got := (protoMessage{}).text(1, text).text(3, text).field(3); string(got) != text {
			t.Errorf("a written field is read as %q", got)
		}
		var want []byte
		for rest := []byte(text); want == nil; {
			number, kind, tag := protowire.ConsumeTag(rest)
			if tag != 1 || kind != protowire.BytesType {
				break
			}
			value, n := protowire.ConsumeBytes(rest[tag:])
			if n < 0 {
				break
			}
			if rest = rest[tag+n:]; number == 3 {
				want = value
			}
		}
		got := protoMessage(text).field(3)
		if want != nil && !bytes.Equal(got, want) || !strings.Contains(text, string(got)) {
			t.Errorf("field 3 is %q, want %q", got, want)
		}
	})
}
