package ready

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/waybill-go/waybill/internal/storage/sqldb"
)

// PostgreSQL answers a commit only after its synchronous standbys have it. Without them every write
// waits, while reads and writes that change no row still work. A test write would hold a connection
// until its timeout, and needs rights that a reader lacks. So the check compares the setting with the
// connected standbys, which every role can see.

// MissingStandby returns the setting synchronous_standby_names if commits wait for a standby, or "".
// queryRow runs a statement and scans its only row.
func MissingStandby(queryRow func(text string, into ...any) error) (string, error) {
	var setting, names string
	if err := queryRow(standbysWantedSQL, &setting); err != nil || setting == "" {
		return "", err
	}
	var waited bool
	switch err := queryRow(standbysSQL, &names, &waited); {
	case sqldb.IsDenied(err): // some administrators revoke the statistics views
		return "", nil
	case err != nil:
		return "", err
	}
	var connected []string
	if err := json.Unmarshal([]byte(names), &connected); err != nil {
		return "", err
	}
	if !waited && hasStandbys(setting, connected) {
		return "", nil
	}
	return setting, nil
}

// standbysWantedSQL returns the setting synchronous_standby_names, or "" if commits do not wait for it.
const standbysWantedSQL = `
SELECT CASE WHEN current_setting('synchronous_commit') IN ('off', 'local') THEN ''
            ELSE current_setting('synchronous_standby_names') END`

// standbysSQL returns the names of the connected standbys, and whether a commit has waited for them
// for 5 seconds. The second finds a standby that is connected but silent or far behind. Without
// pg_read_all_stats, a role sees only its own commits.
const standbysSQL = `
SELECT (SELECT COALESCE(json_agg(application_name), '[]')::text FROM pg_stat_replication),
       EXISTS (SELECT FROM pg_stat_activity
                WHERE wait_event = 'SyncRep' AND state_change < statement_timestamp() - interval '5 seconds')`

var (
	// standbyList matches "2 (a, b, c)", even after FIRST or ANY. A plain list needs one standby.
	standbyList = regexp.MustCompile(`(?is)^\s*(?:(?:first|any)\s+)?(\d+)\s*\((.*)\)\s*$`)
	standbyName = regexp.MustCompile(`"(?:[^"]|"")*"|[^\s,]+`)
)

// neonStandby is the process through which Neon's storage confirms commits. It is in no view.
const neonStandby = "walproposer"

// hasStandbys reports whether enough of the connected standbys are in the setting.
func hasStandbys(setting string, connected []string) bool {
	needed, list := 1, setting
	if parts := standbyList.FindStringSubmatch(setting); parts != nil {
		needed, _ = strconv.Atoi(parts[1]) // the server has checked the number
		list = parts[2]
	}
	var names []string
	for _, name := range standbyName.FindAllString(list, -1) {
		if strings.HasPrefix(name, `"`) {
			name = strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
		}
		names = append(names, name)
	}
	if slices.Contains(names, neonStandby) {
		connected = append(connected, neonStandby)
	}
	for _, standby := range connected {
		matches := func(name string) bool { return name == "*" || strings.EqualFold(name, standby) }
		if slices.ContainsFunc(names, matches) {
			needed--
		}
	}
	return needed <= 0
}

// NoStandby returns the error for a setting whose standbys are missing.
func NoStandby(setting string) error {
	return Busy{fmt.Errorf("commits wait for a synchronous standby that does not answer "+
		"(synchronous_standby_names = '%s'): start the standby, or change the setting", setting)}
}
