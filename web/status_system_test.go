//go:build system || soak

package web

import (
	"encoding/json"
	"html"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/incidents"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
)

func TestDashboardAgreesWithTheStatus(t *testing.T) {
	t.Parallel()
	for _, incident := range incidents.All(t) {
		for _, kind := range incident.Stores() {
			name := incident.Title() + "/" + kind.Name
			test := func(t *testing.T) {
				if kind.New != nil && kind.Name != "sqlite" {
					services.Repeat(t)
				}
				shop := incident.BeginOn(t, kind, "SECRETcard")
				if incident.Kind != "" {
					shop.Problem()
				}
				compareWithStatus(t, shop.Operator)
			}
			if kind.New == nil { // the incident sets up its own server, which needs the wall clock
				t.Run(name, test)
			} else {
				bubble.Run(t, name, test)
			}
		}
	}
	t.Run("remedies that a process reports", func(t *testing.T) {
		t.Parallel()
		stores.Each(t, func(t *testing.T, db *stores.Database) {
			st := db.Open(waybill.NewRegistry())
			reported := &store.QueueState{
				Refused: "UPDATE command denied", MissingGrants: []string{"GRANT UPDATE ON waybill_delivery TO relay;"},
				ConnectionLimit: "too many connections: raise max_connections",
			}
			if err := st.Heartbeat(t.Context(), store.Process{ID: "host:1:aa", Kind: "relay", Queue: reported}); err != nil {
				t.Fatal(err)
			}
			compareWithStatus(t, st, "GRANT UPDATE", "raise max_connections")
		})
	})
	t.Run("a writable replica of MySQL", func(t *testing.T) {
		t.Parallel()
		servers := services.OwnReplicas(t)
		services.MigrateMySQL(t, servers.Primary.URL, "waybill")
		servers.CatchUp()
		services.MySQLExec(t, servers.Replica.URL, "SET GLOBAL read_only = OFF")
		st, err := mysql.Open(t.Context(), servers.Replica.URL, waybill.NewRegistry(), mysql.Options{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		compareWithStatus(t, st, "deliveries would run twice")
	})
}

// compareWithStatus checks the overview and its JSON for each role. Every user must see the wanted texts.
func compareWithStatus(t *testing.T, st store.Store, wanted ...string) {
	status, err := ops.Status(t.Context(), st, nil)
	if err != nil {
		t.Fatal(err)
	}
	var user User
	b := &testBundle{t: t, config: Config{
		Logger: slog.New(slog.DiscardHandler), Who: func(*http.Request) (User, bool) { return user, true },
	}}
	b.serve(st)
	for _, role := range []Role{Read, Operate, Administer} {
		for _, payloads := range []bool{false, true} {
			user = User{Name: "ann", Role: role, Payloads: payloads}
			page, api := b.get("", ""), b.get("", "api/")
			b.shows(page, http.StatusOK, wanted...)
			var shown ops.Report
			if err := json.Unmarshal([]byte(api.body), &shown); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(shown.Warnings, status.Warnings) ||
				!slices.EqualFunc(shown.Problems, status.Problems, user.seesSame) {
				t.Fatalf("%+v sees\n%+v %q\nbut the status has\n%+v %q",
					user, shown.Problems, shown.Warnings, status.Problems, status.Warnings)
			}
			for _, problem := range status.Problems {
				if !strings.Contains(withoutTimes(html.UnescapeString(page.body)), withoutTimes(problem.Fix)) {
					t.Errorf("%+v doesn't see the command %s", user, problem.Fix)
				}
				if problem.Kind == "failing" && role >= Operate && strings.Contains(problem.Text, "has been down") {
					b.shows(page, http.StatusOK, "Pause "+ops.ReceiverName(problem.Receiver))
				}
				for _, button := range remedies(problem, role) {
					b.shows(page, http.StatusOK, button.Text)
				}
			}
			if !payloads && marker.MatchString(page.body+api.body) {
				t.Errorf("%+v sees a payload:\n%s\n%s", user, page.text(), api.body)
			}
		}
	}
}

// seesSame reports whether a problem is that of the status. Only an error that it quotes may be hidden.
func (user User) seesSame(shown, want ops.Problem) bool {
	text := regexp.QuoteMeta(withoutTimes(shown.Text))
	if !user.Payloads {
		hidden := marker.String()
		if slices.Contains(quoteUnrecordedEvents, want.Kind) {
			hidden = ".+"
		}
		text = strings.ReplaceAll(text, regexp.QuoteMeta(secrets.Hidden), hidden)
	}
	return shown.Kind == want.Kind && shown.Receiver == want.Receiver && shown.Lane == want.Lane &&
		shown.Deliveries == want.Deliveries && withoutTimes(shown.Fix) == withoutTimes(want.Fix) &&
		regexp.MustCompile("^"+text+"$").MatchString(withoutTimes(want.Text))
}

// quoteUnrecordedEvents are the problems whose errors are hidden whole, because there is no event to compare them with.
var quoteUnrecordedEvents = []string{"batch_overdue", "schedule_failing"}

var spans = regexp.MustCompile(`( ?\d[\d.,]* ?(ms|min|s|m|h|days?|d)\b)+`)

// withoutTimes removes lengths of time, which grow between two readings on the wall clock.
func withoutTimes(text string) string { return spans.ReplaceAllString(text, " TIME") }
