package port

import (
	"context"

	"github.com/waybill-go/waybill/internal/storage/ready"
	"github.com/waybill-go/waybill/store"
)

// Diagnoser is a Driver that can say more about its server than store.Store.Database.
type Diagnoser interface {
	Diagnose(ctx context.Context) (Diagnosis, error)
	// MissingGrants returns the statements that give the store's user what a role needs. It returns none after an error.
	MissingGrants(ctx context.Context, role ready.Role) []string
}

// Diagnosis is the state of a server.
type Diagnosis struct {
	store.Database
	ReadOnlySetting string   // the name of the setting, if Database.ReadOnly is true
	FullAt          int      // max_connections, if all of them are in use
	Warnings        []string // for the status
}

// MissingGrants is that of a Diagnoser. It returns none for another Driver.
func (p Port) MissingGrants(ctx context.Context, role ready.Role) []string {
	if diagnoser, ok := p.Driver.(Diagnoser); ok {
		return diagnoser.MissingGrants(ctx, role)
	}
	return nil
}
