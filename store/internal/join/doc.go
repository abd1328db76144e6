// Package join implements the rule for transactions: a call that writes uses its context's transaction on its own
// database, and returns an error if it can't. waybill.WithTx(ctx, nil) is the only way to leave.
//
// A context can have several transactions, one inside the other. Simply taking the innermost one would write one tenant's
// rows into another tenant's database. [Home] chooses for a store, and [Finder] for postgres.DB and sqltx.DB. Package
// txchain keeps the transactions, and lets goroutines take turns in them.
package join
