package asynq

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// protoMessage is an encoded message of Asynq's asynq.proto. Asynq does not export its types.
type protoMessage []byte

// field returns a string or bytes field, or nil if it is missing or damaged.
func (m protoMessage) field(wanted protowire.Number) []byte {
	for {
		number, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return nil
		}
		if number == wanted && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(m[protowire.SizeTag(number):])
			return value
		}
		m = m[size:]
	}
}

func (m protoMessage) bytes(number protowire.Number, value []byte) protoMessage {
	return protowire.AppendBytes(protowire.AppendTag(m, number, protowire.BytesType), value)
}

func (m protoMessage) text(number protowire.Number, value string) protoMessage {
	return m.bytes(number, []byte(value))
}

func (m protoMessage) integer(number protowire.Number, value int64) protoMessage {
	return protowire.AppendVarint(protowire.AppendTag(m, number, protowire.VarintType), uint64(value))
}

func (m protoMessage) time(number protowire.Number, value time.Time) protoMessage {
	return m.bytes(number, protoMessage{}.integer(1, value.Unix()))
}
