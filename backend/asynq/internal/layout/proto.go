package layout

import (
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// The fields of Asynq's asynq.proto. Asynq does not export the Go types of these messages.
const (
	taskType        protowire.Number = 1
	taskPayload     protowire.Number = 2
	taskID          protowire.Number = 3
	taskMaxRetry    protowire.Number = 5
	taskRetried     protowire.Number = 6
	taskError       protowire.Number = 7
	taskTimeout     protowire.Number = 8
	taskDeadline    protowire.Number = 9
	taskLock        protowire.Number = 10 // the key that a server deletes when the task has succeeded
	taskFailedAt    protowire.Number = 11
	taskRetention   protowire.Number = 12
	taskCompletedAt protowire.Number = 13
	taskGroup       protowire.Number = 14
	taskHeaders     protowire.Number = 15
)

// The fields that protobuf itself defines for an entry of a map.
const (
	entryKey   protowire.Number = 1
	entryValue protowire.Number = 2
)

// encoded is a protobuf message. Of a field that occurs twice, Asynq uses the last one. So adding a
// field also changes its value.
type encoded []byte

// field returns the first string, bytes or message with a number, or nil if it is missing or damaged.
func (m encoded) field(wanted protowire.Number) []byte {
	for len(m) > 0 {
		number, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return nil
		}
		if number == wanted && kind == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(m)
			value, _ := protowire.ConsumeBytes(m[tagSize:])
			return value
		}
		m = m[size:]
	}
	return nil
}

func (m encoded) withBytes(number protowire.Number, value []byte) encoded {
	return protowire.AppendBytes(protowire.AppendTag(m, number, protowire.BytesType), value)
}

func (m encoded) withText(number protowire.Number, value string) encoded {
	return protowire.AppendString(protowire.AppendTag(m, number, protowire.BytesType), value)
}

// withStart adds the first fields of a task, in Asynq's order.
func (m encoded) withStart(kind string, payload []byte, id string) encoded {
	m = m.withText(taskType, kind)
	if len(payload) > 0 {
		m = m.withBytes(taskPayload, payload)
	}
	return m.withText(taskID, id)
}

// withHeader adds an entry to the headers of a task.
func (m encoded) withHeader(name, value string) encoded {
	size := protowire.SizeTag(entryKey) + protowire.SizeBytes(len(name)) +
		protowire.SizeTag(entryValue) + protowire.SizeBytes(len(value))
	m = protowire.AppendVarint(protowire.AppendTag(m, taskHeaders, protowire.BytesType), uint64(size))
	return m.withText(entryKey, name).withText(entryValue, value)
}

func (m encoded) withInteger(number protowire.Number, value int64) encoded {
	return protowire.AppendVarint(protowire.AppendTag(m, number, protowire.VarintType), uint64(value))
}

// hasTypeLua defines hasType(task, name). It compares only the start of the encoding, because Asynq writes
// the type first: the tag, which is the byte 10, the length and the name. The name must be below 128 bytes.
const hasTypeLua = `
local function hasType(task, name)
	return string.sub(task, 1, #name + 2) == "\10" .. string.char(#name) .. name
end
`

// headersLua defines headers(task), which returns the headers of an encoded task as a table. It decodes
// the fields, because a search for the name of a header would also find that text in the payload.
// field returns the number of a field, where its content begins, and where the next field begins.
var headersLua = `
local function varint(data, at)
	local value, unit = 0, 1
	while (string.byte(data, at) or 0) >= 128 do
		value, unit, at = value + (string.byte(data, at) - 128) * unit, unit * 128, at + 1
	end
	return value + (string.byte(data, at) or 0) * unit, at + 1
end
local function field(data, at)
	local tag, after = varint(data, at)
	local size, first = varint(data, after)
	if tag % 8 ~= 2 then
		size = 0
	end
	return math.floor(tag / 8), first, first + size
end
local function headers(task)
	local found, at = {}, 1
	while at <= #task do
		local number, entry, after = field(task, at)
		if number == ` + strconv.Itoa(int(taskHeaders)) + ` then
			local _, name, middle = field(task, entry)
			local _, value = field(task, middle)
			found[string.sub(task, name, middle - 1)] = string.sub(task, value, after - 1)
		end
		at = after
	end
	return found
end
`
