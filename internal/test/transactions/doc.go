// Package transactions tests the rule for transactions across all packages: a call that writes uses its context's
// transaction on its own database, or returns an error. Package join tests the choices of postgres.DB and sqltx.DB.
package transactions
