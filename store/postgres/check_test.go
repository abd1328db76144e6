package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/internal/engine/ready"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store"
)

// Each privilege is revoked in turn. The check fails if and only if a step of the role fails.
func TestCheckAgreesWithTheSteps(t *testing.T) {
	t.Parallel()
	b, ctx := setup(t, 2, Options{Namespace: "user"}), t.Context() // a name that needs quotes
	name, url := services.PostgresRole(t, b.pool.Config().ConnString())
	run(t, b.pool, `GRANT USAGE ON SCHEMA "user" TO `+name+`; GRANT ALL ON ALL TABLES IN SCHEMA "user" TO `+name)
	st := b.open(newPool(t, url, 2), Options{Namespace: "user"})
	steps := map[ready.Role]func() error{
		ready.Relay: func() error {
			_, read := st.Lane(ctx, waybill.DefaultLane)
			_, claim := st.Claim(ctx, store.ClaimRequest{Relay: "r", Receivers: []string{"stock"}, Limit: 1, Lease: time.Minute})
			return errors.Join(read, claim)
		},
		ready.Worker: func() error {
			taken, err := st.Take(ctx, "w", b.claim(1, "mail"))
			if err == nil {
				_, err = st.Ack(ctx, []store.Ack{succeeded(taken[0])})
			}
			return err
		},
	}
	for _, table := range strings.Fields("event delivery history tally process pause") {
		for _, privilege := range strings.Fields("SELECT INSERT UPDATE DELETE") {
			b.fire(1)
			grant := fmt.Sprintf(`GRANT %s ON "user".%s TO %s;`, privilege, table, name)
			run(t, b.pool, fmt.Sprintf(`REVOKE %s ON "user".%s FROM %s`, privilege, table, name))
			for role, step := range steps {
				got, want := st.Check(ready.As(ctx, role)), step()
				if (got == nil) != (want == nil) || got != nil && !strings.HasSuffix(got.Error(), ": "+grant) {
					t.Errorf("role %d without %s: the check returns %v, and the steps %v", role, grant, got, want)
				}
			}
			if err := st.Check(ctx); err != nil {
				t.Errorf("no role, without %s: %v", grant, err)
			}
			run(t, b.pool, grant)
		}
	}
}
