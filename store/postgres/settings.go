package postgres

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/waybill-go/waybill/store/internal/scan"
)

// A role or a database can have settings that slow the store's statements down, end them or
// change their answers. So each call brings its own settings, which end with its transaction.
var callSettings = []struct{ name, value string }{
	// These turn off plans that read whole tables. A connection keeps the plan it made while a
	// table was small. Bitmap scans would also lock rows in another order than the other
	// statements, and two of them could wait for each other.
	{"enable_seqscan", "off"}, {"enable_bitmapscan", "off"}, {"jit", "off"},
	{"enable_nestloop", "on"}, {"enable_tidscan", "on"},
	{"datestyle", "ISO, MDY"}, // pgx reads no other times in text format
	{"lock_timeout", "0"},
}

// These change the settings for one transaction, save those of the caller's transaction, and
// bring them back.
var changeSettingsSQL, keepSettingsSQL, resetSettingsSQL = func() (change, keep, reset string) {
	names := []string{"statement_timeout", "plan_cache_mode", "enable_sort", "enable_indexscan"}
	for _, s := range callSettings {
		change += fmt.Sprintf(`, set_config('%s', '%s', true)`, s.name, s.value)
		names = append(names, s.name)
	}
	for _, name := range names {
		keep += fmt.Sprintf(`, set_config('waybill_saved.%s', current_setting('%[1]s'), true)`, name)
		reset += fmt.Sprintf(`, set_config('%s', current_setting('waybill_saved.%[1]s'), true)`, name)
	}
	return change, "SELECT " + keep[2:], "SELECT " + reset[2:]
}()

// settings begins a call. The server ends a statement shortly after the client has stopped
// waiting, because the statement could hold locks for longer.
func (o *operations) settings() statement {
	limit := min((o.timeout + time.Second).Milliseconds(), math.MaxInt32)
	text := fmt.Sprintf(`SELECT set_config('statement_timeout', '%d', true)`, limit) + changeSettingsSQL
	if o.plans != "" {
		text += `, set_config('plan_cache_mode', '` + o.plans + `', true)`
	}
	if o.presorted {
		// A plan for an empty table may prefer the unique index, which also has the column receiver.
		// In the next burst, that plan would sort all rows of a receiver.
		text += `, set_config('enable_sort', 'off', true)`
	}
	return exec(text)
}

// environment is what a call cannot change.
type environment struct {
	standby, readOnly bool
	server, client    string // encodings
	isolation         string
	nulls             bool
}

const environmentSQL = `
SELECT pg_is_in_recovery(), current_setting('transaction_read_only')::boolean, current_setting('server_encoding'),
       current_setting('client_encoding'), current_setting('default_transaction_isolation'), current_setting('array_nulls')::boolean`

func scanEnvironment(r scan.Row, e *environment) error {
	return r.Scan(&e.standby, &e.readOnly, &e.server, &e.client, &e.isolation, &e.nulls)
}

var (
	errStandby  = errors.New("the server is a standby and accepts no writes: connect to the primary, or promote this server")
	errReadOnly = errors.New("the database accepts no writes: turn default_transaction_read_only off, or connect to the primary")
)

// check says why the store cannot work, and what to do.
func (e environment) check() error {
	switch {
	case e.standby:
		return errStandby
	case e.readOnly:
		return errReadOnly
	case e.server != "UTF8" && e.server != "SQL_ASCII":
		return fmt.Errorf("the database has the encoding %s, which lacks characters that events can have: "+
			"use a database that was created with ENCODING 'UTF8'", e.server)
	case e.client != "UTF8" && e.client != "SQL_ASCII":
		return fmt.Errorf("the connection has the encoding %s: add client_encoding=UTF8 to the database's URL", e.client)
	case !e.nulls:
		return errors.New("the setting array_nulls is off: turn it on for the role and the database")
	}
	return nil
}
