package services

import (
	"bytes"
	"strconv"
)

// redisProtocol follows RESP 2 and 3. A command that blocks, such as BLMOVE, stops the simulated clock.
type redisProtocol struct {
	sent, received []byte // the beginning of the next value
	owed           int
	subscribed     bool
	probing        bool
	affects        bool // see affectsOthers
}

func (p *redisProtocol) send(data []byte) []byte {
	p.affects = false
	p.sent = eachValue(append(p.sent, data...), func(command []byte) {
		lines := bytes.SplitN(command, crlf, 4) // the number of words, the length of the name, and the name
		p.affects = p.affects || bytes.Contains(bytes.ToLower(command), []byte("publish")) ||
			bytes.EqualFold(lines[2], []byte("exec")) || bytes.EqualFold(lines[2], []byte("client"))
		if bytes.HasSuffix(lines[2], []byte("subscribe")) {
			p.subscribed = true
			words, _ := strconv.Atoi(string(lines[0][1:]))
			p.owed += max(1, words-1) // one answer for each channel
		} else {
			p.owed++
		}
	})
	return data
}

func (p *redisProtocol) receive(data []byte) (answer []byte) {
	p.received = eachValue(append(p.received, data...), func(value []byte) {
		isNotification := p.subscribed && bytes.HasPrefix(value[1:], []byte("3\r\n$7\r\nmessage\r\n"))
		switch {
		case isNotification:
		case p.probing:
			p.probing = false
			return
		default:
			p.owed = max(0, p.owed-1)
		}
		answer = append(answer, value...)
	})
	return answer
}

func (p *redisProtocol) owesAnswer() bool { return p.owed > 0 || p.probing }

// affectsOthers is false for most commands, because a probe after each one doubles the requests. It misses a script
// that publishes and is called by its hash, which neither Waybill nor Asynq has.
func (p *redisProtocol) affectsOthers() bool { return p.affects }

func (p *redisProtocol) waitsForLock() bool { return false }

func (p *redisProtocol) probe() []byte {
	if !p.subscribed || len(p.sent) > 0 {
		return nil
	}
	p.probing = true
	return []byte("*1\r\n$4\r\nping\r\n")
}

var crlf = []byte("\r\n")

// eachValue calls f for the complete values in data.
func eachValue(data []byte, f func(value []byte)) (rest []byte) {
	for {
		rest, complete := skipValue(data)
		if !complete {
			return data
		}
		f(data[:len(data)-len(rest)])
		data = rest
	}
}

func skipValue(data []byte) (rest []byte, complete bool) {
	for missing := 1; missing > 0; missing-- {
		var line []byte
		if line, data, complete = bytes.Cut(data, crlf); !complete {
			return nil, false
		}
		n, err := strconv.Atoi(string(line[1:]))
		if err != nil || n < 0 { // a text or a null
			continue
		}
		switch line[0] {
		case '$', '=', '!': // n bytes
			if len(data) < n+len(crlf) {
				return nil, false
			}
			data = data[n+len(crlf):]
		case '*', '~', '>': // n values
			missing += n
		case '%': // n pairs
			missing += 2 * n
		}
	}
	return data, true
}
