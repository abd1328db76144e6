package port

import (
	"context"
	"strings"

	"github.com/waybill-go/waybill"
)

// Pool is a pool of connections of any driver. Two values are equal if they stand for the same pool.
type Pool interface {
	// Engine returns "postgres", "mysql" or "sqlite" without asking the server, or "" if it can't tell.
	Engine() string
	// Locate asks the server where the pool's connections lead.
	Locate(ctx context.Context) (Place, error)
	// LocateIn asks in a transaction instead, which can be from any pool.
	LocateIn(ctx context.Context, tx waybill.Tx) (Place, error)
	// Origin returns the driver's own pool.
	Origin() any
}

// Place has what decides which table a name in a statement refers to.
type Place struct {
	Engine     string
	Database   string // in SQLite, the file
	Server     string // identifies the running server, whatever address or pooler leads to it
	SearchPath string // only in PostgreSQL; each schema is followed by a comma
	// Settings are the custom ones, such as a tenant for row-level security. They are nil if they are unknown.
	Settings map[string]string
	// Session has the options that change what a statement does, as name=value, in the same order for each pool of an engine.
	Session []string
}

// HasNameOf reports whether two databases have the same engine and name. They can still be on different servers.
func (p Place) HasNameOf(other Place) bool {
	return p.Engine == other.Engine && p.Database == other.Database
}

// Difference says why a statement for p could do something else in a transaction at the store's place, or returns "".
// The store's search_path may be longer, because further schemas at its end don't hide any table.
func (p Place) Difference(store Place) string {
	switch {
	case !p.HasNameOf(store) || p.Server != store.Server:
		return "are connected to different servers"
	case !strings.HasPrefix(store.SearchPath, p.SearchPath):
		return "have the search_paths {" + strings.TrimSuffix(store.SearchPath, ",") + "} and {" +
			strings.TrimSuffix(p.SearchPath, ",") + "}"
	case p.Settings == nil || store.Settings == nil:
		return ""
	}
	for _, settings := range []map[string]string{p.Settings, store.Settings} {
		for name := range settings {
			if p.Settings[name] != store.Settings[name] {
				return "differ in the setting " + name
			}
		}
	}
	return ""
}

// DifferenceInSession is Difference that also compares the Session.
func (p Place) DifferenceInSession(store Place) string {
	var own, stores []string
	for i := range min(len(p.Session), len(store.Session)) {
		if p.Session[i] != store.Session[i] {
			own, stores = append(own, p.Session[i]), append(stores, store.Session[i])
		}
	}
	if difference := p.Difference(store); difference != "" || own == nil {
		return difference
	}
	return "differ, because the store has " + strings.Join(stores, " and ") + ", but the pool has " + strings.Join(own, " and ")
}
