package waybill

import (
	"fmt"
	"time"
)

// builtInLease is the shortest lease that lets runs survive a database outage of a minute.
const builtInLease = 80 * time.Second

// SetDefaultLease sets the lease of all receivers that don't have an [Options.Lease], whether you declare them before or
// after this call. It is how long their running jobs wait if a machine is lost, or if a worker is killed behind a
// connection pooler. The default of 80 seconds lets runs survive a database outage of a minute, so set 5 minutes if your
// database takes longer than that to fail over. Call it before you open the store.
//
// Timeouts stay as they are, because workers keep extending this lease. That could break a transaction, so [OnTx]
// receivers keep their lease of 5 minutes. The Outboxes have short leases of their own.
func (r *Registry) SetDefaultLease(lease time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if lease < time.Second {
		r.fail(fmt.Errorf("a default lease of %s is too short: use at least 1s", lease))
		return
	}
	r.defaultLease = lease
	for _, receiver := range r.receivers {
		r.applyDefaultLease(receiver)
	}
}

func (r *Registry) applyDefaultLease(receiver *Receiver) {
	switch {
	case receiver.leaseSource == FixedLease:
	case r.defaultLease == 0:
		receiver.Lease = builtInLease
	default:
		receiver.Lease, receiver.leaseSource = r.defaultLease, RegistryLease
	}
}

// LeaseSource says who has chosen the length of a receiver's lease.
type LeaseSource int

const (
	FixedLease    LeaseSource = iota // the receiver has declared it, or runs in a transaction
	BuiltInLease                     // nobody has chosen it
	RegistryLease                    // the program has called Registry.SetDefaultLease
)

// LeaseSource tells you where the lease of a receiver in a registry comes from.
func (r *Receiver) LeaseSource() LeaseSource { return r.leaseSource }

// declaredLeaseSource is for a receiver that doesn't have its defaults yet.
func (r *Receiver) declaredLeaseSource() LeaseSource {
	if r.Lease != 0 || r.RunTx != nil {
		return FixedLease
	}
	return BuiltInLease
}
