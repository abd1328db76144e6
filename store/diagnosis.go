package store

import "time"

// Diagnosis is the state of a server.
type Diagnosis struct {
	Database
	ReadOnlySetting string   `dashboard:"show"` // the name of the setting, if Database.ReadOnly is true
	FullAt          int      // max_connections, if all of them are in use
	Warnings        []string `dashboard:"show"` // for the status

	Holder // of the oldest transaction, if that is a session
	Idle   IdleTransaction
	Hidden []HiddenTables
}

// HiddenTables are tables that a role no longer finds, because the application has others of the same names in Waybill's schema.
type HiddenTables struct {
	Role, Tables, Fix string `dashboard:"show"`
}

// Holder identifies the session that has a transaction.
type Holder struct {
	PID        int    // in PostgreSQL
	Connection uint64 // in MySQL
}

// IdleTransaction has fired an event, and keeps others from firing the same key.
type IdleTransaction struct {
	Since time.Time // of its last statement; zero if there is no such transaction
	Who   string    `dashboard:"show"`
	Holder
}
