package incidents

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/test/stores"
)

// Stores returns the databases in which the incident can happen.
func (i Incident) Stores() []stores.Kind {
	if i.ownServer != "" {
		return []stores.Kind{{Name: i.ownServer}}
	}
	return stores.Kinds()
}

// BeginOn is like Begin, but uses one of Stores, and is only for tests that read. Each event's payload is the secret,
// and the error of each run quotes it.
func (i Incident) BeginOn(t *testing.T, kind stores.Kind, secret string) *Shop {
	t.Helper()
	s := &Shop{secret: secret}
	if kind.Name != "sqlite" && i.ownServer == "" {
		s.server = kind.New(t, stores.Options{Shared: true})
	}
	i.beginIn(t, s, i.Setups()[0])
	s.Exec(`UPDATE waybill_event SET payload = ? WHERE name <> '`+stored.ActionEvent+`'`, string(eventOf(secret).Payload))
	return s
}

// Exec runs a statement that has SQLite's table names and placeholders. Pass times as time.Time.
func (s *Shop) Exec(statement string, args ...any) {
	s.t.Helper()
	for i, arg := range args {
		statement = strings.Replace(statement, "?", fmt.Sprint("$", i+1), 1)
		if at, isTime := arg.(time.Time); isTime && (s.server == nil || s.server.Name != "postgres") {
			args[i] = at.UnixMicro()
		}
	}
	if s.server != nil {
		s.server.Exec(strings.ReplaceAll(statement, "waybill_", "#"), args...)
		return
	}
	_, err := s.files[0].DB().ExecContext(s.t.Context(), statement, args...)
	s.must(err)
}
