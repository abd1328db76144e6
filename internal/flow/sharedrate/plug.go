package sharedrate

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/plug"
)

// Plug is the feature.
var Plug = plug.Feature{Tables: []string{Table}, Prune: prune}

// IsMember reports whether a receiver declares a shared rate. It can be nil.
func IsMember(r *waybill.Receiver) bool { return r != nil && r.Flow != nil && r.Flow.SharedRate != "" }

// IsDeclared reports whether any receiver of a program shares a rate.
func IsDeclared(reg *waybill.Registry) bool { return slices.ContainsFunc(reg.Receivers(""), IsMember) }
