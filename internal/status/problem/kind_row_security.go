package problem

import (
	"github.com/waybill-go/waybill/internal/status/phrase"
	"github.com/waybill-go/waybill/internal/status/read"
)

const RowSecurity Kind = "row_security"

var rowSecurityKind = definition{
	Kind:      RowSecurity,
	Meaning:   "Row-level security may be hiding rows from a role that Waybill uses.",
	Reporters: []reporter{rowSecurity},
}

// rowSecurity explains no wait, because a policy may pass all rows.
func rowSecurity(s *read.State) []Finding {
	if s.Database.RowSecurity == "" {
		return nil
	}
	return []Finding{{
		Kind:    RowSecurity,
		What:    phrase.Brief(s.Database.RowSecurity),
		Details: []string{"Hidden deliveries don't run, and may be missing from this status too."},
		Remedy: Remedy{
			Advice:  "Nothing is lost. To let these roles see all rows, run this SQL as the owner of the tables:",
			Command: s.Database.RowSecurityFix,
		},
	}}
}
