package port

import "context"

// Room is how many runs of OnTx receivers a store has connections for.
type Room struct {
	Runs  int       // 0 if a worker need not limit them
	Extra ExtraRoom `dashboard:"show"` // nil if there are never more than Runs
}

// ExtraRoom has the connections that a database server can spare for a burst. It isn't safe for concurrent use.
type ExtraRoom interface {
	// Measure returns how many runs may have a connection now, and closes the idle connections beyond that. Unless
	// isAll is set, the number can grow as soon as those runs have connected. Calling it often is cheap.
	Measure(ctx context.Context) (runs int, isAll bool)
	// Release closes the idle connections that a burst has left behind.
	Release()
}
