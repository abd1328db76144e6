package asynq

import (
	"encoding/binary"
	"time"
)

// protoMessage is an encoded message of Asynq's asynq.proto. Asynq does not export its types.
// Field numbers are below 16, so a tag is one byte.
type protoMessage []byte

// bytesType is the wire type of strings, bytes and messages. That of integers is 0.
const bytesType = 2

// field returns one of the leading string or bytes fields, or nil if it is missing or damaged.
func (m protoMessage) field(number byte) []byte {
	for len(m) > 0 && m[0]&7 == bytesType {
		size, n := binary.Uvarint(m[1:])
		if n <= 0 || size > uint64(len(m)-1-n) {
			return nil
		}
		if m[0]>>3 == number {
			return m[1+n:][:size]
		}
		m = m[1+n:][size:]
	}
	return nil
}

func (m protoMessage) bytes(number byte, value []byte) protoMessage {
	return append(binary.AppendUvarint(append(m, number<<3|bytesType), uint64(len(value))), value...)
}

func (m protoMessage) text(number byte, value string) protoMessage {
	return m.bytes(number, []byte(value))
}

func (m protoMessage) integer(number byte, value int64) protoMessage {
	return binary.AppendUvarint(append(m, number<<3), uint64(value))
}

func (m protoMessage) time(number byte, value time.Time) protoMessage {
	return m.bytes(number, protoMessage{}.integer(1, value.Unix()))
}
