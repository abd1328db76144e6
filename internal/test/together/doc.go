// Package together tests several services and releases that share one database, on each store. Its tests count what
// receivers saw, and read the status without declarations, as an operator does.
package together
