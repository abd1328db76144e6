package wire

import "context"

// This file is only for stores of a release with tables of format 1.

// refuseFormat1 refuses SQLite tables of format 1. sqlite.Open would migrate them, although their
// programs may still run.
func refuseFormat1(ctx context.Context, o StoreOptions) error {
	state, err := Inspect(ctx, o)
	if err == nil && state.Format == 1 {
		err = state.Err()
	}
	return err
}
