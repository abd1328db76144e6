package services

import (
	"encoding/binary"
	"slices"
	"testing"
)

// step is a part of a conversation. The server owes an answer from the request until the last byte of the answer.
type step struct {
	request, answer string
	probeAnswer     string // makes the request a probe; it follows the answer, and the client must not get it
}

// follow passes a conversation to a protocol in reads of each size, so that messages are both split and merged.
func follow(t *testing.T, start func() protocol, steps []step) {
	for size := 1; size <= 100; size++ {
		p := start()
		for _, s := range steps {
			if s.probeAnswer != "" {
				if got := p.probe(); string(got) != s.request {
					t.Fatalf("the probe is %q, want %q", got, s.request)
				}
			} else {
				for chunk := range slices.Chunk([]byte(s.request), size) {
					p.send(chunk)
				}
			}
			var passed []byte
			for chunk := range slices.Chunk([]byte(s.answer+s.probeAnswer), size) {
				if !p.owesAnswer() {
					t.Fatalf("reads of %d bytes: the answer to %q ends before %q", size, s.request, chunk)
				}
				passed = append(passed, p.receive(chunk)...)
			}
			if p.owesAnswer() || string(passed) != s.answer {
				t.Fatalf("reads of %d bytes: the answer to %q is %q, and more is owed: %t", size, s.request, passed, p.owesAnswer())
			}
		}
	}
}

func TestPostgresProtocolFindsTheEndOfEachAnswer(t *testing.T) {
	t.Parallel()
	message := func(kind, body string) string {
		return string(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body)))) + body
	}
	ready, sync := message("Z", "I"), message("S", "")
	authentication := func(step string) string { return message("R", "\x00\x00\x00"+step) }
	follow(t, func() protocol {
		p := &postgresProtocol{database: new(simulation)}
		p.send([]byte("startup")) // clients write this message at once
		return p
	}, []step{
		{answer: authentication("\x0aSCRAM")},
		{request: message("p", "proof"), answer: authentication("\x0c") + authentication("\x00") + message("K", "pid_key_") + ready},
		{request: message("Q", "SELECT"), answer: message("D", ready) + message("C", "SELECT 1") + ready},
		{request: message("P", sync)},
		{request: sync + message("E", "") + sync, answer: message("1", "") + ready + message("E", "failed") + ready},
		{request: message("Q", "COPY"), answer: message("G", "")},
		{request: message("d", "row") + message("c", ""), answer: message("C", "COPY 1") + ready},
		{request: message("Q", "LISTEN a"), answer: message("C", "LISTEN") + ready},
		{request: sync, answer: message("A", "notification"), probeAnswer: ready},
	})
}

func TestRedisProtocolFindsTheEndOfEachAnswer(t *testing.T) {
	t.Parallel()
	const (
		get          = "*2\r\n$3\r\nget\r\n$1\r\na\r\n"
		subscribe    = "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n$1\r\nb\r\n"
		subscribed   = ">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
		notification = ">3\r\n$7\r\nmessage\r\n$1\r\na\r\n$2\r\nhi\r\n"
	)
	follow(t, func() protocol { return new(redisProtocol) }, []step{
		{request: get, answer: "$9\r\n+OK\r\n:1\r\n\r\n"}, // a text that looks like two values
		{request: get + get + get, answer: "$-1\r\n-ERR wrong\r\n_\r\n"},
		{request: get, answer: "%2\r\n+a\r\n*2\r\n:1\r\n*0\r\n+b\r\n~1\r\n$0\r\n\r\n"},
		{request: subscribe, answer: subscribed + notification + subscribed},
		{request: "*1\r\n$4\r\nping\r\n", answer: notification, probeAnswer: "+PONG\r\n"},
	})
}
