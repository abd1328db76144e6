// Package leasesource tells a worker who has chosen the length of a receiver's lease. waybill.Receiver embeds a Source,
// so that it doesn't have to export something that no program needs.
package leasesource

// Source is where the length of a lease comes from.
type Source int

const (
	Fixed    Source = iota // the receiver has declared it, or runs in a transaction
	BuiltIn                // nobody has chosen it
	Registry               // the program has called Registry.SetDefaultLease
)

func (s Source) source() Source { return s }

// Of returns the Source of a *waybill.Receiver.
func Of(receiver interface{ source() Source }) Source { return receiver.source() }
