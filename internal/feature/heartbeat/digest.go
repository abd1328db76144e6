package heartbeat

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
	"github.com/waybill-go/waybill/internal/flow"
	"github.com/waybill-go/waybill/internal/flow/limit"
)

// Digest identifies the declared receivers with their options, so that operators see which
// processes have another receivers file.
//
// Processes of two releases compare their digests during an upgrade. So the texts below never change, and a field that
// came later appears only while it is set.
func Digest(registry *waybill.Registry) string {
	return digestOf(registry, func(receiver *waybill.Receiver) string { return optionsText(optionsOf(receiver)) })
}

// BuildDigest changes with the declarations that could repair a crash. Unlike Digest, it has the commands of a receivers
// file, and leaves out the leases. Only processes with the same executable compare it.
func BuildDigest(registry *waybill.Registry) string {
	return digestOf(registry, func(receiver *waybill.Receiver) string {
		options := optionsOf(receiver)
		if options.Timeout == options.Lease { // the default
			options.Timeout = 0
		}
		options.Lease = 0
		return optionsText(options) + receiver.Command
	})
}

// optionsOf has the same value for the built-in lease in every release, whatever its length.
func optionsOf(receiver *waybill.Receiver) waybill.Options {
	options := receiver.Options
	if receiver.LeaseSource() == waybill.BuiltInLease {
		options.Lease = 5 * time.Minute
	}
	return options
}

func digestOf(registry *waybill.Registry, textOf func(*waybill.Receiver) string) string {
	receivers := slices.DeleteFunc(registry.Receivers(""), func(r *waybill.Receiver) bool {
		return stored.OfOutbox(r.Key)
	})
	slices.SortFunc(receivers, func(a, b *waybill.Receiver) int { return cmp.Compare(a.Key, b.Key) })
	sum := sha256.New()
	for _, receiver := range receivers {
		fmt.Fprintf(sum, "%q %q %s\n", receiver.Key, receiver.Event, textOf(receiver))
		if receiver.Flow != nil || receiver.Events != nil {
			fmt.Fprintf(sum, "%q %s\n", receiver.Events, rulesText(flow.Declared(receiver)))
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:3])
}

// optionsText leaves the Flow to rulesText.
func optionsText(o waybill.Options) string {
	return fmt.Sprintf("{Lane:%s Delay:%s Lease:%s Timeout:%s MaxAttempts:%d Backoff:{Base:%s Max:%s} GiveUpAfter:%s%s}",
		o.Lane, o.Delay, o.Lease, o.Timeout, o.MaxAttempts, o.Backoff.Base, o.Backoff.Max, o.GiveUpAfter,
		ifSet("Subscribe", o.Subscribe)+ifSet("OnFailure", o.OnFailure)+ifSet("ExpiresAfter", o.ExpiresAfter)+
			ifSet("MaxEvents", o.MaxEvents))
}

func rulesText(r flow.Rules) string {
	return fmt.Sprintf("{Keyed:%t Ordered:%t SkipFailed:%t Limit:%s PerKey:%s%s}",
		r.Keyed, r.Ordered, r.SkipFailed, limitText(r.Limit), limitText(r.PerKey), ifSet("Latest", r.Latest)+
			ifSet("MaxEvents", r.MaxEvents)+ifSet("SharedRate", r.SharedRate))
}

func limitText(l limit.Limit) string {
	return fmt.Sprintf("{Concurrency:%d Rate:%v Burst:%d}", l.Concurrency, l.Rate, l.Burst)
}

func ifSet[T comparable](name string, value T) string {
	var zero T
	if value == zero {
		return ""
	}
	return fmt.Sprintf(" %s:%v", name, value)
}
