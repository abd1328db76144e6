package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// authRequests has the first request of each method in require_auth. The commands cannot use OAuth.
var authRequests = map[string]int64{
	"none": pgproto3.AuthTypeOk, "password": pgproto3.AuthTypeCleartextPassword, "md5": pgproto3.AuthTypeMD5Password,
	"gss": pgproto3.AuthTypeGSS, "sspi": pgproto3.AuthTypeSSPI, "scram-sha-256": pgproto3.AuthTypeSASL, "oauth": -1,
}

// requireAuth applies require_auth. It also refuses a server that avoids required channel binding
// by another method than SCRAM.
func requireAuth(conn *pgconn.Config, methods string) error {
	if methods == "" && conn.ChannelBinding != "require" {
		return nil
	}
	negated := methods == "" || strings.HasPrefix(methods, "!")
	allowed := map[int64]bool{}
	for _, request := range authRequests {
		allowed[request] = negated
	}
	for method := range strings.FieldsFuncSeq(methods, func(r rune) bool { return r == ',' || r == ' ' }) {
		name, not := strings.CutPrefix(method, "!")
		request, known := authRequests[name]
		if !known || not != negated {
			return errors.New("require_auth: list methods such as scram-sha-256, with a ! before all or none of them")
		}
		allowed[request] = !negated
	}
	if conn.ChannelBinding == "require" {
		maps.DeleteFunc(allowed, func(request int64, _ bool) bool { return request != pgproto3.AuthTypeSASL })
	}
	build := conn.BuildFrontend
	conn.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		return build(&loginReader{server: bufio.NewReader(r), allowed: allowed}, w)
	}
	return nil
}

// loginReader checks each message of a login before pgx answers it.
type loginReader struct {
	server  *bufio.Reader
	allowed map[int64]bool
	left    int64 // bytes of the current message
	begun   bool  // the server has asked for an allowed method, which pgx completes or fails
	done    bool
}

var errAuthMethod = errors.New("require_auth or channel_binding does not allow the server's authentication method")

func (l *loginReader) Read(p []byte) (int, error) {
	if l.done {
		return l.server.Read(p)
	}
	if l.left == 0 {
		if err := l.checkNext(); err != nil {
			return 0, err
		}
	}
	n, err := io.LimitReader(l.server, l.left).Read(p)
	l.left -= int64(n)
	return n, err
}

func (l *loginReader) checkNext() error {
	head, err := l.server.Peek(5)
	if err == nil && head[0] == 'R' {
		head, err = l.server.Peek(9)
	}
	if err != nil {
		return err
	}
	switch head[0] {
	case 'Z': // ready for queries
		if l.done = l.begun; !l.done {
			return errAuthMethod
		}
	case 'R':
		request := int64(binary.BigEndian.Uint32(head[5:]))
		continues := request == pgproto3.AuthTypeOk || request == pgproto3.AuthTypeGSSCont ||
			request == pgproto3.AuthTypeSASLContinue || request == pgproto3.AuthTypeSASLFinal
		if l.begun && !continues || !l.begun && !l.allowed[request] {
			return errAuthMethod
		}
		l.begun = true
	}
	l.left = 1 + int64(binary.BigEndian.Uint32(head[1:]))
	return nil
}
