package rows

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/base/stored"
)

// The defaults of Options.
const (
	DefaultNamespace = "waybill"
	DefaultTimeout   = 10 * time.Second
)

// LongTimeout returns the timeout of a call that can read many rows.
func LongTimeout(usual time.Duration) time.Duration { return 6 * usual }

// Options are the options that all stores have.
type Options struct {
	Namespace string
	Timeout   time.Duration
	Logger    *slog.Logger
}

// WithDefaults also refuses a negative timeout. Package schema checks the namespace, because its rules
// depend on the database.
func (o Options) WithDefaults() (Options, error) {
	if o.Timeout < 0 {
		return Options{}, fmt.Errorf("timeout %s is negative", o.Timeout)
	}
	return Options{
		Namespace: cmp.Or(o.Namespace, DefaultNamespace),
		Timeout:   cmp.Or(o.Timeout, DefaultTimeout),
		Logger:    cmp.Or(o.Logger, slog.Default()),
	}, nil
}

// CheckRegistry returns why a store cannot use a registry.
func CheckRegistry(reg *waybill.Registry) error {
	if reg == nil {
		return errors.New("the registry is nil")
	}
	return reg.Err()
}

// HasTxReceiver reports whether a receiver runs in a transaction of the store. It holds a connection, and in
// SQLite the write lock, for its whole run.
func HasTxReceiver(reg *waybill.Registry) bool {
	return slices.ContainsFunc(reg.Receivers(""), func(r *waybill.Receiver) bool { return r.RunTx != nil })
}

// ReceiverLane returns the lane of a receiver or of its placeholders. It is empty if only other programs declare the
// receiver, and a notification with that name reaches all lanes.
func ReceiverLane(reg *waybill.Registry, receiver string) string {
	receiver, _ = stored.Subscriber(receiver)
	if declared := reg.Receiver(receiver); declared != nil {
		return declared.Lane
	}
	return ""
}
