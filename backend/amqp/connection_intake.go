package amqp

import (
	"context"
	"sync"
	"time"
)

const (
	// intakeAhead is how many bytes of complete messages may wait in the process.
	intakeAhead = inboxBytes
	// intakeSlack allows for the headers and the framing of a message.
	intakeSlack = 1 << 20
	// smallRead is larger than a heartbeat, with or without TLS.
	smallRead = 256
	// After slowDown, the library has time to pass on one message before it parses the next, because a piece is shorter than
	// any message. That takes about 2 seconds for slowBytes.
	slowPiece, slowBytes = 32, 64 << 10
)

// intake decides when the client library gets what a socket has read. The zero value holds nothing back.
//
// RabbitMQ's prefetch only counts messages, and the library buffers all that arrive, however large they are. So an Inbox
// limits its memory by not reading on, which leaves the rest in RabbitMQ. It also pauses the library while it stores
// messages without an id, because a later message that can't be parsed would close the connection before their ack.
type intake struct {
	mu      sync.Mutex
	changed sync.Cond

	largest   int // of one body; 0 is no limit
	arriving  int // bytes since the last complete message
	waiting   int // in the bodies of complete messages
	slowFor   int // bytes that the library gets in small pieces
	isPaused  bool
	isReading bool // the library is waiting for the socket, so it has parsed all that it has got
	isUnread  bool // nobody takes messages any more
	isClosed  bool
}

func (in *intake) lock() {
	in.mu.Lock()
	in.changed.L = &in.mu
}

func (in *intake) change(f func()) {
	in.lock()
	defer in.mu.Unlock()
	f()
	in.changed.Broadcast()
}

func (in *intake) limit(largest int) { in.change(func() { in.largest = largest }) }
func (in *intake) slowDown()         { in.change(func() { in.slowFor = slowBytes }) }
func (in *intake) arrived(size int) {
	in.change(func() { in.arriving, in.waiting = 0, in.waiting+size })
}
func (in *intake) settled(size int) { in.change(func() { in.waiting -= size }) }
func (in *intake) resume()          { in.change(func() { in.isPaused = false }) }
func (in *intake) abandon()         { in.change(func() { in.isUnread = true }) }
func (in *intake) close()           { in.change(func() { in.isClosed = true }) }

// beginRead returns how many of size bytes to read.
func (in *intake) beginRead(size int) int {
	in.lock()
	in.isReading = true
	isSlow := in.slowFor > 0
	if isSlow {
		in.slowFor -= slowPiece
	}
	in.changed.Broadcast()
	in.mu.Unlock()
	if !isSlow {
		return size
	}
	time.Sleep(time.Millisecond)
	return min(size, slowPiece)
}

// endRead returns when the library may have that many more bytes, and how long that took.
func (in *intake) endRead(size int) (waited time.Duration) {
	in.lock()
	defer in.mu.Unlock()
	if size > smallRead { // heartbeats would add up while the queue is idle
		in.arriving += size
	}
	for size > 0 && !in.isClosed && (in.isPaused || in.isTooMuch() || (in.waiting >= intakeAhead && !in.isUnread)) {
		began := time.Now()
		in.changed.Wait()
		waited += time.Since(began)
	}
	in.isReading = false
	return waited
}

func (in *intake) isTooMuch() bool { return in.largest > 0 && in.arriving > in.largest+intakeSlack }

// isSlow reports whether slowDown still applies.
func (in *intake) isSlow() bool {
	in.lock()
	defer in.mu.Unlock()
	return in.slowFor > 0
}

// isOverfull reports whether the library is being kept from the rest of a message, because it is too large.
func (in *intake) isOverfull() bool {
	in.lock()
	defer in.mu.Unlock()
	return in.isTooMuch()
}

// pause returns true once the library can't parse anything until resume, or false if it has stopped for good.
func (in *intake) pause(ctx context.Context) bool {
	defer context.AfterFunc(ctx, func() { in.change(func() {}) })()
	in.lock()
	defer in.mu.Unlock()
	in.isPaused = true
	for !in.isReading && !in.isUnread && ctx.Err() == nil {
		in.changed.Wait()
	}
	return in.isReading && !in.isUnread
}
