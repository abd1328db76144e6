package port

import (
	"context"

	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/store"
)

// Diagnoser is a Driver that can say more about its server than store.Store.Database.
type Diagnoser interface {
	Diagnose(ctx context.Context) (Diagnosis, error)
}

// GrantChecker is a Driver that can find out which privileges its user lacks.
type GrantChecker interface {
	// MissingGrants returns the statements that give the store's user what a role needs. It returns none after an error.
	MissingGrants(ctx context.Context, role ready.Role) []string
}

// Diagnosis is the state of a server.
type Diagnosis struct {
	store.Database
	ReadOnlySetting string   // the name of the setting, if Database.ReadOnly is true
	FullAt          int      // max_connections, if all of them are in use
	Warnings        []string // for the status

	// If a session holds the oldest transaction, one of these identifies it.
	PID        int    // in PostgreSQL
	Connection uint64 // in MySQL
}

// MissingGrants is that of a GrantChecker. It returns none for another Driver.
func (p Port) MissingGrants(ctx context.Context, role ready.Role) []string {
	if checker, ok := p.Driver.(GrantChecker); ok {
		return checker.MissingGrants(ctx, role)
	}
	return nil
}
