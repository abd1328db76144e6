package postgres

import (
	"context"
	"slices"

	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/store/internal/scan"
)

// A missing synchronous standby and row-level security stop deliveries without an error from the
// server. Check and Database both look for them here.

// missingStandby returns the setting synchronous_standby_names if commits wait for a standby, or "".
func (o *operations) missingStandby(ctx context.Context) (string, error) {
	return ready.MissingStandby(func(text string, into ...any) error {
		read := func(r scan.Row, _ *struct{}) error { return r.Scan(into...) }
		_, err := findOne(ctx, o, "look for the synchronous standby", read, text)
		return err
	})
}

// roles selects the database roles that hiddenRows looks at.
type roles int

const (
	currentRole        roles = iota
	allDeliveringRoles       // also the current one; for status, which an operator often runs as the owner
)

// hiddenRows returns where row-level security concerns roles.
func (o *operations) hiddenRows(ctx context.Context, of roles) ([]ready.Hidden, error) {
	tables := append(ready.Tables(slices.Concat(grants, flowGrants)), "process", "tally", "schedule", "version")
	updated := ""
	if of == allDeliveringRoles {
		updated = "delivery"
	}
	read := func(r scan.Row, h *ready.Hidden) error {
		return r.Scan(&h.Role, &h.Table, &h.Privilege, &h.Policy, &h.Remedy)
	}
	return find(ctx, o, "look for row-level security", read, ready.HiddenSQL, o.namespace, tables, updated)
}

// checkVisible returns an error if row-level security can hide rows of these tables from the current
// role. It guards the steps that would do harm if they took a hidden row for a missing one.
func (o *operations) checkVisible(ctx context.Context, tables ...string) error {
	hidden, err := o.hiddenRows(ctx, currentRole)
	if err != nil {
		return err
	}
	var reads []ready.Grant
	for _, table := range tables {
		reads = append(reads, ready.Grant{Roles: ready.Worker, Privilege: "SELECT", Table: table})
	}
	return ready.CheckHidden(hidden, reads, ready.Worker)
}
