package port

import "context"

// Pool is a pool of connections of any driver. Two values are equal if they stand for the same pool.
type Pool interface {
	// Locate asks the server where the pool's connections lead.
	Locate(ctx context.Context) (Place, error)
}

// Place has everything that decides which table a name in a statement refers to.
type Place struct {
	Database   string
	Server     string // identifies the running server, whatever address or pooler leads to it
	SearchPath string // only in PostgreSQL
}
