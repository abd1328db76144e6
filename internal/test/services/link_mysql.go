package services

import (
	"bytes"
	"encoding/binary"
)

// mysqlProtocol follows the packets of go-sql-driver/mysql, without TLS and compression.
type mysqlProtocol struct {
	isBlocked func(thread uint32) bool

	sent, received []byte // the beginning of the next packet
	// next reads the next packet of the server. It is nil if the server owes none.
	next       func(payload []byte)
	thread     uint32
	loggedIn   bool
	withoutEOF bool // the client has asked for results without packets after their columns
	continued  bool // the server's last packet was a part of a longer one

	timed       map[statementID]*timedStatement // by the id that the client knows
	onPrepared  func(statementID)
	exchange    func(request []byte) error // sends a request that doesn't come from the client
	hidesAnswer bool
}

const (
	comQuit, comQuery                                      = 0x01, 0x03
	comPrepare, comExecute, comLongData, comCloseStatement = 0x16, 0x17, 0x18, 0x19

	packetOK, packetMoreAuth, packetEOF, packetError = 0x00, 0x01, 0xfe, 0xff

	longestPacket = 1<<24 - 1
)

func newMySQLProtocol(isBlocked func(thread uint32) bool) *mysqlProtocol {
	p := &mysqlProtocol{isBlocked: isBlocked, timed: map[statementID]*timedStatement{}}
	p.next = func(greeting []byte) {
		if _, rest, found := bytes.Cut(greeting, []byte{0}); found && len(rest) >= 4 { // after the version
			p.thread = binary.LittleEndian.Uint32(rest)
		}
		p.next = nil
	}
	return p
}

func (p *mysqlProtocol) send(data []byte) (request []byte) {
	var command byte
	p.sent = eachPacket(append(p.sent, data...), func(packet []byte) {
		const deprecateEOF = 1 << 24
		sequence, payload := packet[3], packet[4:]
		switch {
		case !p.loggedIn && sequence == 1:
			p.withoutEOF = binary.LittleEndian.Uint32(payload)&deprecateEOF != 0
		case p.loggedIn && sequence == 0:
			command = payload[0]
		}
		request = append(request, p.setClock(command, packet)...)
		if len(payload) < longestPacket {
			p.next = p.firstAnswer(command)
		}
	})
	return request
}

func (p *mysqlProtocol) firstAnswer(command byte) func([]byte) {
	switch {
	case !p.loggedIn:
		return p.readLogin
	case command == comQuit, command == comLongData, command == comCloseStatement:
		return nil
	case command == comPrepare:
		return p.readPrepared
	}
	return p.readResult
}

func (p *mysqlProtocol) receive(data []byte) []byte {
	p.received = eachPacket(append(p.received, data...), func(packet []byte) {
		if !p.continued && p.next != nil {
			p.next(packet[4:])
		}
		p.continued = len(packet)-4 == longestPacket
	})
	if p.hidesAnswer {
		return nil
	}
	return data
}

// eachPacket calls f for the complete packets in data. Each has three bytes for its length, and one for its number.
func eachPacket(data []byte, f func(packet []byte)) (rest []byte) {
	for len(data) >= 4 {
		size := 4 + int(binary.LittleEndian.Uint32(data)&longestPacket)
		if len(data) < size {
			break
		}
		f(data[:size])
		data = data[size:]
	}
	return data
}

func (p *mysqlProtocol) readLogin(payload []byte) {
	const passwordIsCached = 3 // the answer OK follows
	p.loggedIn = payload[0] == packetOK
	if !bytes.Equal(payload, []byte{packetMoreAuth, passwordIsCached}) {
		p.next = nil
	}
}

func (p *mysqlProtocol) readPrepared(payload []byte) {
	packets := 0
	if payload[0] == packetOK {
		p.onPrepared(statementID(payload[1:]))
		columns, parameters := binary.LittleEndian.Uint16(payload[5:]), binary.LittleEndian.Uint16(payload[7:])
		packets = p.packetsOfColumns(int(columns)) + p.packetsOfColumns(int(parameters))
	}
	p.skip(packets, nil)
}

func (p *mysqlProtocol) readResult(payload []byte) {
	switch payload[0] {
	case packetError:
		p.next = nil
	case packetOK:
		p.endResult(statusOfOK(payload))
	default:
		columns := int(payload[0])
		packets := p.packetsOfColumns(columns)
		if len(payload) == 2 && payload[1] == 0 { // MariaDB doesn't repeat the columns that a newer driver has cached
			packets -= columns
		}
		p.skip(packets, p.readRow)
	}
}

func (p *mysqlProtocol) readRow(payload []byte) {
	switch isEnd := payload[0] == packetEOF && len(payload) < longestPacket; {
	case payload[0] == packetError:
		p.next = nil
	case isEnd && p.withoutEOF:
		p.endResult(statusOfOK(payload))
	case isEnd:
		p.endResult(payload[3])
	}
}

func (p *mysqlProtocol) endResult(status byte) {
	const moreResults = 8
	p.next = nil
	if status&moreResults != 0 {
		p.next = p.readResult
	}
}

// statusOfOK skips two numbers. The first byte of each says how many more it has.
func statusOfOK(payload []byte) byte {
	payload = payload[1:]
	for range 2 {
		payload = payload[1+map[byte]int{0xfc: 2, 0xfd: 3, 0xfe: 8}[payload[0]]:]
	}
	return payload[0]
}

func (p *mysqlProtocol) packetsOfColumns(columns int) int {
	if columns == 0 || p.withoutEOF {
		return columns
	}
	return columns + 1
}

func (p *mysqlProtocol) skip(packets int, then func([]byte)) {
	p.next = then
	if packets > 0 {
		p.next = func([]byte) { p.skip(packets-1, then) }
	}
}

func (p *mysqlProtocol) owesAnswer() bool { return p.next != nil }

func (p *mysqlProtocol) affectsOthers() bool { return true }

func (p *mysqlProtocol) waitsForLock() bool {
	return p.loggedIn && p.next != nil && p.isBlocked(p.thread)
}

func (p *mysqlProtocol) probe() []byte { return nil }
