// Package failover tests the switch from one real queue to another.
package failover
