package services

import (
	"bytes"
	"fmt"
	"time"
)

// serverClock is how Waybill reads the time in MySQL. The server's own clock cannot be set to a year after 2038, so a link
// replaces this text by the time of the bubble.
const serverClock = `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))`

func withSimulatedClock(packet []byte) []byte {
	now := fmt.Appendf(nil, "%*d", len(serverClock), time.Now().UnixMicro()) // the packet keeps its length
	return bytes.ReplaceAll(packet, []byte(serverClock), now)
}

// withoutTimeouts makes the store's SET of the timeouts for idle sessions and row locks change variables instead. They
// count on the wall clock, so on a busy machine the server would end a wait that is short in simulated time.
func withoutTimeouts(packet []byte) []byte {
	packet = bytes.ReplaceAll(packet, []byte(" wait_timeout = "), []byte(" @wait_timeout= ")) // the same length
	return bytes.ReplaceAll(packet, []byte(", innodb_lock_wait_timeout = "), []byte(", @innodb_lock_wait_timeout= "))
}

type statementID [4]byte

// timedStatement is a prepared statement that reads the clock. The server's copy contains the time at which it was
// prepared, so the link prepares it again if the client reuses it later.
type timedStatement struct {
	packet     []byte // as the client sent it
	preparedAt time.Time
	onServer   statementID
}

// setClock returns the packet that makes a command see the simulated time.
func (p *mysqlProtocol) setClock(command byte, packet []byte) []byte {
	switch isFirst := packet[3] == 0; {
	case command == comQuery:
		return withSimulatedClock(withoutTimeouts(packet))
	case command == comPrepare:
		original := bytes.Clone(packet)
		p.onPrepared = func(id statementID) {
			if bytes.Contains(original, []byte(serverClock)) {
				p.timed[id] = &timedStatement{original, time.Now(), id}
			}
		}
		return withSimulatedClock(packet)
	case isFirst && (command == comExecute || command == comLongData || command == comCloseStatement):
		id := statementID(packet[5:])
		statement := p.timed[id]
		if statement == nil {
			break
		}
		if command == comCloseStatement {
			delete(p.timed, id)
		} else if time.Now().After(statement.preparedAt) {
			p.prepareAgain(statement)
		}
		copy(packet[5:], statement.onServer[:])
	}
	return packet
}

// prepareAgain replaces the server's copy. If that fails, so does the client's command, because the old copy is gone.
func (p *mysqlProtocol) prepareAgain(statement *timedStatement) {
	closeOld := append([]byte{5, 0, 0, 0, comCloseStatement}, statement.onServer[:]...)
	p.onPrepared = func(id statementID) { statement.onServer, statement.preparedAt = id, time.Now() }
	p.next, p.hidesAnswer = p.readPrepared, true
	_ = p.exchange(append(closeOld, withSimulatedClock(statement.packet)...))
	p.hidesAnswer = false
}
