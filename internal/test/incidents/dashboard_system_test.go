//go:build system || soak

package incidents_test

import (
	"encoding/json"
	"errors"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/status/console"
	"github.com/waybill-go/waybill/internal/storage/housekeeping"
	"github.com/waybill-go/waybill/internal/test/bubble"
	"github.com/waybill-go/waybill/internal/test/incidents"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/internal/test/stores"
	"github.com/waybill-go/waybill/internal/text/secrets"
	"github.com/waybill-go/waybill/ops"
	"github.com/waybill-go/waybill/store"
	"github.com/waybill-go/waybill/store/mysql"
	"github.com/waybill-go/waybill/web"
)

func TestDashboardAgreesWithTheStatus(t *testing.T) {
	t.Parallel()
	for _, incident := range incidents.All() {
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
			st := db.Open(waybill.NewRegistry("shop"))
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
	bubble.Run(t, "housekeeping of the dashboard's own process", func(t *testing.T) {
		st := stores.SQLite(t).Open(waybill.NewRegistry("shop"))
		job := housekeeping.NewJob(st, "deleting old events")
		job.Note(t.Context(), errors.New("a trigger keeps SECRETcard"))
		time.Sleep(housekeeping.LastingAfter)
		job.Note(t.Context(), errors.New("a trigger keeps SECRETcard"))
		compareWithStatus(t, st, "deleting old events keeps failing in this process")
	})
	t.Run("a writable replica of MySQL", func(t *testing.T) {
		t.Parallel()
		servers := services.OwnReplicas(t)
		services.MigrateMySQL(t, servers.Primary.URL, "waybill")
		servers.CatchUp()
		services.MySQLExec(t, servers.Replica.URL, "SET GLOBAL read_only = OFF")
		st, err := mysql.Open(t.Context(), servers.Replica.URL, waybill.NewRegistry("shop"), mysql.Options{Timeout: time.Minute})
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
	var user web.User
	dashboard, err := web.New(web.Config{
		Store: st, Logger: slog.New(slog.DiscardHandler), Who: func(*http.Request) (web.User, bool) { return user, true },
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []web.Role{web.Read, web.Operate, web.Administer} {
		for _, payloads := range []bool{false, true} {
			user = web.User{Name: "ann", Role: role, Payloads: payloads}
			page, api := get(t, dashboard, "/"), get(t, dashboard, "/api/")
			shows(t, page, wanted...)
			var shown ops.Report
			if err := json.Unmarshal([]byte(api), &shown); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(shown.Warnings, status.Warnings) ||
				!slices.EqualFunc(shown.Problems, status.Problems, func(a, b ops.Problem) bool { return seesSame(user, a, b) }) {
				t.Fatalf("%+v sees\n%+v %q\nbut the status has\n%+v %q",
					user, shown.Problems, shown.Warnings, status.Problems, status.Warnings)
			}
			for _, problem := range status.Problems {
				if !strings.Contains(withoutTimes(html.UnescapeString(page)), withoutTimes(problem.Fix)) {
					t.Errorf("%+v doesn't see the command %s", user, problem.Fix)
				}
				if problem.Kind == "failing" && role >= web.Operate && strings.Contains(problem.Text, "has been down") {
					shows(t, page, "Pause "+stored.ShownName(problem.Receiver))
				}
				shows(t, page, buttonsOf(status, problem, role)...)
			}
			if !payloads && marker.MatchString(page+api) {
				t.Errorf("%+v sees a payload:\n%s\n%s", user, page, api)
			}
		}
	}
}

func get(t *testing.T, dashboard http.Handler, path string) string {
	t.Helper()
	got := httptest.NewRecorder()
	dashboard.ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
	if got.Code != http.StatusOK {
		t.Fatalf("%s has the status %d:\n%s", path, got.Code, got.Body)
	}
	return got.Body.String()
}

var (
	marker        = regexp.MustCompile(`SECRET[a-z]+`)
	tagsAndSpaces = regexp.MustCompile(`(<[^>]*>|\s)+`)
)

// shows checks that the visible text of a page has all parts.
func shows(t *testing.T, page string, parts ...string) {
	t.Helper()
	text := html.UnescapeString(tagsAndSpaces.ReplaceAllString(page, " "))
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("the page does not say %q:\n%s", part, text)
		}
	}
}

// buttonsOf returns the labels of the buttons that a role should get for a problem.
func buttonsOf(status *ops.Report, p ops.Problem, role web.Role) (labels []string) {
	for _, button := range console.Of(status).Buttons(p) {
		if role >= web.Operate || strings.HasPrefix(button.Text, "Show") {
			labels = append(labels, button.Text)
		}
	}
	return labels
}

// seesSame reports whether a problem is that of the status. Only an error that it quotes may be hidden.
func seesSame(user web.User, shown, want ops.Problem) bool {
	text := regexp.QuoteMeta(withoutTimes(shown.Text))
	if !user.Payloads {
		text = strings.ReplaceAll(text, regexp.QuoteMeta(secrets.Hidden), ".+")
	}
	return shown.Kind == want.Kind && shown.Receiver == want.Receiver && shown.Lane == want.Lane &&
		shown.Deliveries == want.Deliveries && withoutTimes(shown.Fix) == withoutTimes(want.Fix) &&
		regexp.MustCompile("^"+text+"$").MatchString(withoutTimes(want.Text))
}

var spans = regexp.MustCompile(`( ?\d[\d.,]* ?(ms|min|s|m|h|days?|d)\b)+`)

// withoutTimes removes lengths of time, which grow between two readings on the wall clock.
func withoutTimes(text string) string { return spans.ReplaceAllString(text, " TIME") }
