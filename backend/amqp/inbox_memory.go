package amqp

import (
	"runtime"
	"runtime/metrics"
)

// smallHeap is the most live memory with which a program may be relying on the Inbox's limit of 256 MB.
const smallHeap = 192 << 20

// collectAfter frees the copies that decoding or storing a large body has left behind. Go would let the heap grow to twice
// what was in use at their peak. A large heap has room for that, and is expensive to collect.
func collectAfter(size int) {
	if size <= 2*inboxBytes {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	if metrics.Read(live); live[0].Value.Uint64() < smallHeap {
		runtime.GC()
	}
}
