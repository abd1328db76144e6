package web

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"

	"github.com/waybill-go/waybill/internal/text/parse"
	"github.com/waybill-go/waybill/internal/text/textfile"
)

// FromHeader returns Config.Who for a dashboard behind a proxy that logs users in. The header has
// the user's name. Nothing else may reach the dashboard, because anyone could send the header.
func FromHeader(header string, role Role, payloads bool) func(*http.Request) (User, bool) {
	return func(r *http.Request) (User, bool) {
		name := strings.TrimSpace(r.Header.Get(header))
		return User{Name: name, Role: role, Payloads: payloads}, name != ""
	}
}

// FromFile returns Config.Who for the users in a file. Each line has a name, a role and the bcrypt
// hash of a password, as in ann:operate:$2y$10$… A role with +payloads may see payloads. The
// program htpasswd -nB makes hashes.
//
// If only some lines are wrong, it returns an error together with a function for the other users. A name on a wrong line
// can't log in, even if it is on another line too.
func FromFile(path string) (func(*http.Request) (User, bool), error) {
	text, err := textfile.ReadLoose(path, maxUsersFile)
	if errors.Is(err, textfile.ErrTooLong) {
		return nil, fmt.Errorf("%w: remove users, or correct the path", err)
	}
	if err != nil {
		return nil, err
	}
	l := &login{accounts: map[string]account{}, lock: make(chan struct{}, 1)}
	var wrong []error
	var refused []string
	for i, line := range strings.Split(string(text), "\n") {
		if line = parse.Trim(line); line == "" || (line[0] == '#' && !strings.Contains(line, "\r")) {
			continue
		}
		if name, err := l.add(line); err != nil {
			wrong, refused = append(wrong, &textfile.Error{Name: path, Line: i + 1, Err: err}), append(refused, name)
		}
	}
	for _, name := range refused {
		delete(l.accounts, name)
	}
	if err = errors.Join(wrong[:min(len(wrong), maxWrongLines)]...); len(l.accounts) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("%s has no users: add a line such as ann:operate:$2y$10$…", path))
	}
	return l.who, err
}

// maxUsersFile is enough for 100,000 users.
const maxUsersFile = 16 << 20

// maxWrongLines keeps the error short if the path leads to another kind of file.
const maxWrongLines = 20

type account struct {
	User
	hash []byte
	lock chan struct{} // as in login, but only for this user
}

// login checks names and passwords.
type login struct {
	accounts map[string]account
	lock     chan struct{} // has one element while a hash is compared, because that takes 50 ms
	known    sync.Map      // digests of names and passwords that were right
}

// bcryptHash matches a whole hash, which package bcrypt does not check. A comment can follow it.
var bcryptHash = regexp.MustCompile(`(\$2[a-z]?\$\d\d\$[./A-Za-z0-9]{53})(?:[^./A-Za-z0-9]|$)`)

// add reads one line. Its errors quote no field, because a hash or a password can be in any of them.
func (l *login) add(line string) (name string, err error) {
	fields := strings.SplitN(parse.Unquote(line), ":", 3)
	for i := range fields {
		fields[i] = parse.Unquote(fields[i])
	}
	switch {
	case strings.Contains(line, "\x00"):
		return fields[0], errors.New("the line has a NUL byte: save the file as UTF-8")
	case strings.Contains(line, "\r"):
		return fields[0], errors.New("the line ends with only a carriage return: save the file with LF or CRLF")
	case len(fields) != 3 || fields[0] == "":
		return fields[0], errors.New("write name:role:hash")
	}
	role, payloads := strings.CutSuffix(strings.ToLower(strings.ReplaceAll(fields[1], " ", "")), "+payloads")
	user := account{User: User{Name: fields[0], Payloads: payloads, Role: -1}, lock: make(chan struct{}, 1)}
	for _, known := range []Role{Read, Operate, Administer} {
		if known.String() == role {
			user.Role = known
		}
	}
	hashes := bcryptHash.FindAllStringSubmatch(fields[2], -1)
	if len(hashes) > 0 {
		user.hash = []byte(hashes[0][1])
	}
	_, wrongHash := bcrypt.Cost(user.hash)
	_, exists := l.accounts[user.Name]
	switch {
	case !utf8.ValidString(user.Name):
		return fields[0], errors.New("the name is not UTF-8 text: save the file as UTF-8")
	case user.Role < 0:
		return fields[0], errors.New("the second field is not a role: write name:role:hash with read, operate or administer")
	case wrongHash != nil || !strings.HasPrefix(fields[2], string(user.hash)):
		return fields[0], errors.New("the third field is not a bcrypt hash of 60 characters: make it with htpasswd -nB")
	case len(hashes) > 1:
		return fields[0], errors.New("the line has two hashes: write each user on a separate line")
	case exists:
		return fields[0], errors.New("an earlier line has the same name: remove one")
	}
	l.accounts[user.Name] = user
	return user.Name, nil
}

func (l *login) who(r *http.Request) (User, bool) {
	name, password, _ := r.BasicAuth()
	user, exists := l.accounts[name]
	if !exists {
		return User{}, false
	}
	digest := sha256.Sum256([]byte(name + "\x00" + password))
	if _, known := l.known.Load(digest); !known && !l.compare(r.Context(), user, password, digest) {
		return User{}, false
	}
	return user.User, true
}

// compare compares one password at a time, so that guesses cannot use up the processors. Only one
// password of each user waits for that, so that guesses for one user do not delay the others.
func (l *login) compare(ctx context.Context, user account, password string, digest [32]byte) bool {
	for _, lock := range []chan struct{}{user.lock, l.lock} {
		select {
		case lock <- struct{}{}:
			defer func() { <-lock }()
		case <-ctx.Done():
			return false
		}
	}
	if bcrypt.CompareHashAndPassword(user.hash, []byte(password)) != nil {
		return false
	}
	l.known.Store(digest, true) // at most one for each user
	return true
}
