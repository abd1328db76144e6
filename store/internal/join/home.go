package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"sync"
	"weak"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/ambient/txchain"
	"github.com/waybill-go/waybill/internal/base/panics"
	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/store"
)

// A store only writes Waybill's tables, so it can use a transaction of any pool and driver, as long as that is on its
// database. A name doesn't prove that, because two servers can both have a database "app". Nor would an id in the tables,
// which a restored copy has too. So the first time that a store sees a pool, it asks in the transaction which running
// server and database it is on, and compares that with its own connection. It then remembers the pool rather than the
// server, so a restart or a failover changes nothing, and later calls need no further round trip.

// Home finds and checks the transactions for one store.
type Home struct {
	// Pool is the store's own, whose LocateIn must accept any transaction.
	Pool port.Pool
	// Compare says whether a place is the store's. If it is nil, all places are.
	Compare func(context.Context, port.Place) (Verdict, error)
	// OriginOfPgx returns the pool of a transaction of pgx, or else a string that says where it has connected. It can be nil,
	// or return nil.
	OriginOfPgx func(waybill.Tx) any
	// In returns the store inside a transaction, and Outside is the one on its pool. Both are nil if it has no pool.
	In      func(waybill.Tx) store.Store
	Outside store.Store

	verdicts sync.Map // by a weak pointer to the pool, or by such a string
}

// Verdict is the result of a comparison of two places.
type Verdict int

const (
	Here          Verdict = iota + 1
	OtherDatabase         // the name or the engine differs
	OtherServer           // it isn't remembered, because a failover between the two answers looks the same
)

// Compare decides for stores and wrappers whether a transaction at one place can write to the tables at another. In MySQL,
// one transaction covers all databases of its server.
func Compare(own, other port.Place) Verdict {
	switch {
	case own.Engine == MySQL && other.Engine == MySQL && own.Server == other.Server:
	case !own.HasNameOf(other):
		return OtherDatabase
	case own.Server != other.Server:
		return OtherServer
	}
	return Here
}

// ErrOtherDatabase is for a transaction in which a store can't write.
var ErrOtherDatabase = errors.New("the transaction is on another database than the store")

var errEnded = errors.New("the transaction of waybill.WithTx has ended, and may have been rolled back: " +
	"pass waybill.WithTx(ctx, nil) after your commit, or use InTx")

// Own notes a transaction that the store has begun for a receiver.
func (h *Home) Own(tx waybill.Tx) *Shared {
	s := h.Share(tx)
	s.turn.Home.Store(h)
	return s
}

// Shared is a transaction that both the program and a store use. A nil Shared is one that only the store uses.
type Shared struct {
	home *Home
	tx   waybill.Tx
	turn *txchain.Turn
}

// Share doesn't ask the database.
func (h *Home) Share(tx waybill.Tx) *Shared { return &Shared{h, tx, txchain.TurnOf(Handle(tx))} }

// Enter waits for the turn in the transaction, and returns an error unless that is on the store's database. Call leave
// even after an error.
func (s *Shared) Enter(ctx context.Context) (_ context.Context, leave func(), err error) {
	if s == nil {
		return ctx, txchain.Nothing, nil
	}
	if _, isNested := s.tx.(txchain.Nested); isNested { // the call is part of that savepoint
		ctx = waybill.WithTx(ctx, s.tx)
	}
	if ctx, leave, err = s.turn.Enter(ctx); err == nil {
		err = s.check(ctx)
	}
	return ctx, leave, err
}

// check returns a driver's panic as an error, because its callers haven't deferred the end of their turn yet.
func (s *Shared) check(ctx context.Context) (err error) {
	if s.turn.Home.Load() == s.home {
		return nil
	}
	defer panics.Catch(&err)
	origin := s.home.originOf(s.tx)
	verdict := s.home.recall(origin)
	if verdict == 0 {
		place, err := s.home.Pool.LocateIn(ctx, s.tx)
		if err == nil {
			verdict, err = s.home.Compare(ctx, place)
		}
		if err != nil {
			return fmt.Errorf("check which database the transaction is on: %w", err)
		}
		s.home.remember(origin, verdict)
	}
	if verdict == Here {
		s.turn.Home.Store(s.home)
	}
	return verdict.err()
}

func (v Verdict) err() error {
	const remedy = "use a store on that database, or pass waybill.WithTx(ctx, nil) to a call that should commit on its own"
	switch v {
	case OtherDatabase:
		return fmt.Errorf("%w: %s", ErrOtherDatabase, remedy)
	case OtherServer:
		return fmt.Errorf("%w, because they are connected to different servers: %s", ErrOtherDatabase, remedy)
	}
	return nil
}

// originOf returns the pool of a transaction, the result of OriginOfPgx, or nil.
func (h *Home) originOf(tx waybill.Tx) any {
	if !isOfSQL(tx) && h.OriginOfPgx != nil {
		return h.OriginOfPgx(tx)
	}
	if pool := sqlPoolOf(tx); pool.DB != nil {
		return pool.DB
	}
	return nil
}

// originOfLink doesn't look into a transaction that Waybill may be committing just now.
func (h *Home) originOfLink(link *txchain.Link) any {
	if pool, isKnown := link.Pool.(port.Pool); isKnown {
		return pool.Origin()
	}
	return h.originOf(link.Tx.(waybill.Tx))
}

// recall returns 0 if it has to ask.
func (h *Home) recall(origin any) Verdict {
	switch {
	case h.Compare == nil, origin == h.Pool.Origin():
		return Here
	case origin == nil:
		return 0
	}
	known, _ := h.verdicts.Load(keyOf(origin))
	verdict, _ := known.(Verdict)
	return verdict
}

func (h *Home) remember(origin any, verdict Verdict) {
	if origin == nil || verdict == OtherServer {
		return
	}
	key := keyOf(origin)
	_, isKnown := h.verdicts.Swap(key, verdict)
	if pool, isPool := key.(weak.Pointer[byte]); isPool && !isKnown {
		runtime.AddCleanup(pool.Value(), h.verdicts.Delete, key)
	}
	runtime.KeepAlive(origin)
}

func keyOf(origin any) any {
	if value := reflect.ValueOf(origin); value.Kind() == reflect.Pointer {
		return weak.Make((*byte)(value.UnsafePointer()))
	}
	return origin
}

// EnterTx is described at store.Store.
func (h *Home) EnterTx(ctx context.Context, given waybill.Tx) (_ context.Context, _ waybill.Tx, leave func(), err error) {
	if given != nil {
		ctx, leave, err = h.Share(given).Enter(ctx)
		return ctx, given, leave, err
	}
	var elsewhere error // the program expects its work to depend on that transaction
	for link := range txchain.Links(ctx) {
		tx := link.Tx.(waybill.Tx)
		if link.OfTest || link.IsCommitted() { // after a commit, the work keeps the promise even if it commits on its own
			continue
		}
		if h.recall(h.originOfLink(link)) == OtherDatabase { // it may be busy
			elsewhere = OtherDatabase.err()
			continue
		}
		shared := &Shared{h, tx, turnOf(link)}
		inTurn, leave, err := shared.turn.Enter(ctx)
		switch {
		case link.IsCommitted(): // while this call was waiting
			leave()
			continue
		case link.Pool == nil && err == nil && isClosed(tx):
			err = errEnded
		case err == nil:
			err = shared.check(inTurn)
		}
		if !errors.Is(err, ErrOtherDatabase) {
			return inTurn, tx, leave, err
		}
		leave()
		elsewhere = cmp.Or(elsewhere, err)
	}
	return ctx, nil, txchain.Nothing, elsewhere
}

// Join is described at store.Store. A store that is bound to a transaction stays in it, unless that is a receiver's and the
// program has left it.
func (h *Home) Join(ctx context.Context, st store.Store) (_ context.Context, _ store.Store, leave func(), _ error) {
	if st.InTransaction() {
		bound, _ := st.BoundTx()
		if left := txchain.LeftReceiver(ctx); h.Outside == nil || left == nil || Handle(left.Tx.(waybill.Tx)) != Handle(bound) {
			return ctx, nil, txchain.Nothing, nil
		}
		ctx, in, leave, err := h.Join(ctx, h.Outside) // the program may have begun another transaction since
		return ctx, cmp.Or(in, h.Outside), leave, err
	}
	ctx, tx, leave, err := h.EnterTx(ctx, nil)
	if tx == nil || err != nil {
		return ctx, nil, leave, err
	}
	return ctx, h.In(tx), leave, nil
}
