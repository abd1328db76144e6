package owners

import (
	"slices"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/feature/declared"
)

// Two releases can know one receiver under different names, and a release from before a Rename doesn't have that line. So
// the rename is recorded, and every release treats the names as one receiver when it plans events.

// FormerNameKind is the kind of that fact. The name is the former one, and the value is the one that has replaced it. It is
// empty once a program has declared both as separate receivers.
const FormerNameKind declared.Kind = "former_name"

// link notes a fact of FormerNameKind.
func (r *Records) link(former, name string) {
	names := slices.Concat([]string{former, name}, r.linked[former], r.linked[name])
	slices.Sort(names)
	names = slices.Compact(names)
	for _, one := range names {
		r.linked[one] = names
	}
}

// Linked returns the other names that a receiver has had in any release.
func (r *Records) Linked(name string) []string {
	return slices.DeleteFunc(slices.Clone(r.linked[name]), func(other string) bool { return other == name })
}

// KeysOf is waybill.Registry.Keys, followed by the names that only other releases of the program know.
func (r *Records) KeysOf(reg *waybill.Registry, key string) []string {
	keys := reg.Keys(key)
	for _, known := range keys {
		for _, name := range r.linked[known] {
			if reg.Receiver(name) == nil && !slices.Contains(keys, name) && !r.IsOthers(name, reg.Service()) {
				keys = append(keys, name)
			}
		}
	}
	return keys
}

// IsOlder reports whether one name was recorded before another. A name that isn't recorded yet is the newest.
func (r *Records) IsOlder(name, other string) bool {
	a, b := r.Receiver(name), r.Receiver(other)
	return a != nil && (b == nil || a.Added.Before(b.Added))
}
