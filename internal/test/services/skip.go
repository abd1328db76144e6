package services

import (
	"flag"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/waybill-go/waybill/internal/test/bubble"
)

// inShortRuns has the tests that still get a database server in a short run. Most of the others also have a case on
// SQLite, which is much faster, and CI runs them all. The patterns match a test's binary and its name.
var inShortRuns = map[string]*regexp.Regexp{
	"WAYBILL_TEST_POSTGRES": regexp.MustCompile(`/(store/postgres|backend/river|test/services)\.test |/test/queues\.test TestMainJob/`),
	"WAYBILL_TEST_MYSQL":    regexp.MustCompile(`/store/mysql\.test TestStore/(Fire|Claim|Take|Extend|Ack)/|/test/queues\.test TestMainJob/`),
}

// env returns the URL in a variable. It ends the test if that server is missing, or if a short run leaves it out.
func env(t testing.TB, name string) string {
	t.Helper()
	bubble.Require(t)
	if kept, isDatabase := inShortRuns[name]; isDatabase && bubble.IsShortRun() && !kept.MatchString(testBinary()+" "+t.Name()) {
		t.Skip("a short run leaves this database out: run make test SHORT=false")
	}
	url := os.Getenv(name)
	if url == "" {
		missing(t, name+` is not set: install the server and run make test or eval "$(make -s services)", `+
			"or set the variable to the URL of your own server")
	}
	return url
}

// Repeat marks a test that repeats a suite on another setup of the servers, such as behind a pooler. To keep CI short, a
// plain `make test-system` skips it. Everything else runs it, including the nightly `make race-all`.
func Repeat(t testing.TB) {
	t.Helper()
	if os.Getenv("WAYBILL_TEST_REPEATS") == "false" {
		t.Skip("repeats on other setups of the servers run every night: run make test-system REPEATS=true")
	}
}

func testBinary() string {
	info, _ := debug.ReadBuildInfo() // a module's tests always have it
	return info.Path
}

// areRequired reports whether a missing server is a failure. services.sh reads CI in the same way.
func areRequired() bool {
	return bubble.SystemTests || !slices.Contains([]string{"", "0", "false"}, os.Getenv("CI"))
}

// missing ends a test that can't get its server.
func missing(t testing.TB, advice string) {
	t.Helper()
	if areRequired() {
		t.Fatal(advice)
	}
	t.Skip(advice)
}

// SkipExamplesWithout leaves out a package's examples if their server's variable isn't set. Call it from TestMain,
// because an example can't skip itself.
func SkipExamplesWithout(variable string) {
	if os.Getenv(variable) != "" || areRequired() {
		return
	}
	flag.Parse()
	skip, pattern := flag.Lookup("test.skip").Value, "^Example"
	if skip.String() != "" {
		pattern += "|" + skip.String()
	}
	_ = skip.Set(pattern) // a string flag accepts any value
}
