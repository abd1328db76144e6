// Package lostnode tests what a lost machine and a database outage cost behind PgBouncer, where only leases can free a
// dead worker's jobs. Its tests wait for leases of their real length, so they only run in the soak.
package lostnode
