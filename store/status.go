package store

import (
	"time"

	"github.com/waybill-go/waybill"
)

// Tally is what happened to the deliveries of a receiver in one minute.
type Tally struct {
	Minute    time.Time `json:"minute"`
	Receiver  string    `json:"receiver" dashboard:"show"` // empty: the whole database, with Bytes only
	Succeeded int64     `json:"succeeded"`
	Failed    int64     `json:"failed"`  // for good
	Retried   int64     `json:"retried"` // failed attempts with another one to follow
	Expired   int64     `json:"expired"` // messages that came after their lease had expired in the queue
	Owed      int64     `json:"owed"`    // deliveries when Sample ran; -1 if it did not
	Bytes     int64     `json:"bytes,omitempty"`

	// These three count the deliveries that got the status Cancelled.

	ExpiredDeliveries int64 `json:"expired_deliveries,omitempty"` // because of Options.ExpiresAfter
	Cancelled         int64 `json:"cancelled,omitempty"`          // by their receiver, or while they ran
	// Withdrawn were cancelled or replaced while they waited, until the next sample. AddTally ignores it.
	Withdrawn int64 `json:"withdrawn,omitempty"`
}

// NewestEvent is the last event with a name.
type NewestEvent struct {
	Name       string `dashboard:"show"`
	RecordedAt time.Time
}

// Database is the state of a database.
type Database struct {
	Bytes int64 `json:"bytes"` // size of the tables
	// OldestTransaction is when the oldest open transaction began, if it slows down claims,
	// and Transaction is who has it. Zero if there is none.
	OldestTransaction time.Time `json:"oldest_transaction,omitzero"`
	Transaction       string    `json:"transaction,omitempty" dashboard:"show"`
	// HeldBy is empty for a session. Otherwise it is "prepared" for a prepared transaction, "replica" for the
	// feedback of a replica, or "slot" for an unused replication slot. Transaction is then its name. In MySQL, it is
	// "xa" for a prepared transaction without a connection.
	HeldBy string `json:"held_by,omitempty" dashboard:"show"`
	// Standby reports that the server is a standby. ReadOnly reports that default_transaction_read_only is on for the
	// server or the database, and not only for a role or a session. In MySQL, Standby is a replica with read_only, and
	// ReadOnly is any other server with that setting.
	Standby  bool `json:"standby,omitempty"`
	ReadOnly bool `json:"read_only,omitempty"`
	// MissingStandby is PostgreSQL's setting synchronous_standby_names, if commits wait for a
	// standby that does not answer.
	MissingStandby string `json:"missing_standby,omitempty" dashboard:"show"`
	// RowSecurity names the tables and roles for which row-level security can hide rows.
	RowSecurity string `json:"row_security,omitempty" dashboard:"show"`
	// RowSecurityFix has the statements that let these roles see all rows.
	RowSecurityFix string `json:"-" dashboard:"show"`
}

// ErrorCount is how often attempts of a receiver failed with the same error.
type ErrorCount struct {
	Receiver string    `json:"receiver" dashboard:"show"`
	Error    string    `json:"error" dashboard:"hide"`
	Attempts int64     `json:"attempts"`
	Failed   int64     `json:"failed"` // deliveries that it ended
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	Delivery int64     `json:"delivery_id"` // the newest of them
}

// Count is how many deliveries of a receiver have a status.
type Count struct {
	Receiver string         `json:"receiver" dashboard:"show"`
	Status   waybill.Status `json:"status" dashboard:"show"` // Pending, Queued, Running or Failed
	Rows     int64          `json:"rows"`
	Later    int64          `json:"later,omitempty"`    // Pending: those that are not due yet
	Retrying int64          `json:"retrying,omitempty"` // Pending: those that have failed or were deferred
	Oldest   time.Time      `json:"oldest,omitzero"`    // when the oldest was due (Pending and Queued), taken or failed
	Newest   time.Time      `json:"newest,omitzero"`    // Failed: when the last one failed
	// OwedSince is when the oldest was due for the first time, before attempts and releases. Of
	// many pending ones that are neither retrying nor held, stores may look only at the next ones.
	OwedSince time.Time `json:"owed_since,omitzero"`
	// LastError is set for Pending and Failed. It is of the newest that failed, or of the
	// pending one with the latest next attempt.
	LastError string `json:"last_error,omitempty" dashboard:"hide"`
	// RetryingDue is how many of Retrying are due, and RetriesUntil is the latest next attempt of Retrying.
	RetryingDue  int64     `json:"retrying_due,omitempty"`
	RetriesUntil time.Time `json:"retries_until,omitzero"`
}
