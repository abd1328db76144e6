package river

import (
	"context"
	"net"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/waybill-go/waybill/internal/connect/primary"
)

// newPool returns the connections of the consumers, so that they cannot use up those of the store.
// They are closed when life ends, because closing a pool waits for a hanging database.
func (b *Backend) newPool(life context.Context) (*pgxpool.Pool, error) {
	config := b.pool.Config()
	config.MaxConns = 4 // listen, fetch, record and clean
	config.MinConns, config.MinIdleConns = 0, 0
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		if err := life.Err(); err != nil {
			return nil, err
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return connection{Conn: conn, forget: context.AfterFunc(life, func() { conn.Close() })}, nil
	}
	primary.Follow(config)
	return pgxpool.NewWithConfig(context.WithoutCancel(life), config)
}

type connection struct {
	net.Conn
	forget func() bool
}

func (c connection) Close() error {
	c.forget()
	return c.Conn.Close()
}
