package waybill

import (
	"errors"
	"fmt"
)

// Service returns the name that [NewRegistry] or [Registry.SetService] was given.
func (r *Registry) Service() string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.service
}

// SetService names the service of a registry that was created without one, as a receivers file does. It is a mistake to
// give it a second name. Call it before you declare receivers or schedules.
func (r *Registry) SetService(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(name) > 100 || !lanePattern.MatchString(name):
		r.fail(fmt.Errorf("service %.120q: use at most 100 lower-case letters and digits, with single - or _ between them", name))
	case r.service != "" && r.service != name:
		r.fail(fmt.Errorf("service %q: the program is already the service %q: use one name", name, r.service))
	default:
		r.service = name
	}
}

var errNoService = errors.New(`the registry has receivers or schedules, but no service: name it, as in NewRegistry("shop")`)

// checkService lets only a program that declares no work of its own do without a name.
func (r *Registry) checkService() error {
	if r.service == "" && len(r.receivers)+len(r.removed)+len(r.schedules)+len(r.keyed) > 0 {
		return errNoService
	}
	return nil
}
