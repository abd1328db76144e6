//go:build system || soak

package upgrade_test

import (
	"fmt"
	"testing"

	"github.com/waybill-go/waybill/backend/local"
	"github.com/waybill-go/waybill/bridge"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/test/services"
)

// The grants are those that the manual gave for format 4.
const grantsOfFormat4 = `
GRANT USAGE ON SCHEMA shop TO %[1]s, %[2]s;
GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA shop TO %[1]s;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO %[1]s;
GRANT SELECT ON shop.event, shop.version TO %[2]s;
GRANT INSERT ON shop.event, shop.delivery TO %[2]s;
GRANT USAGE ON SEQUENCE shop.event_id_seq TO %[2]s`

// Programs with narrow roles are open before the migration, and use the new tables after it.
func TestStep5BesideOpenPrograms(t *testing.T) {
	t.Parallel()
	b := setup(t, "postgres").load(4)
	workerRole, workerURL := services.PostgresRole(t, b.source)
	apiRole, apiURL := services.PostgresRole(t, b.source)
	b.options.Namespace = "shop"
	b.exec("ALTER SCHEMA waybill RENAME TO shop; CREATE PUBLICATION everything FOR ALL TABLES")
	b.exec(fmt.Sprintf(grantsOfFormat4, workerRole, apiRole))
	api := b.openAPI(apiURL)
	b.fireEntry(api, "early", 1)

	p := b.subscriberProgram()
	err := b.openError()
	if err == nil {
		err = bridge.Run(t.Context(), b.open(), local.New(), bridge.Options{Logger: quiet})
	}
	b.says(err, "subscriber", "bridge migrate")

	writer, err := b.db.Begin()
	b.must(err)
	defer writer.Rollback()
	_, err = writer.Exec("LOCK TABLE shop.event, shop.delivery, shop.history, shop.version IN ROW EXCLUSIVE MODE")
	b.must(err)
	b.exec(schema.Postgres("shop").Steps(4)[0].SQL)
	b.must(writer.Rollback())
	b.equal("changes of two migrations", []bool{b.migrate(), b.migrate()}, []bool{true, false})

	b.options.URL = workerURL
	p.store = b.open()
	p.expect(arrivals{})
	b.fireEntry(api, "noted", 1)
	services.PostgresExec(t, apiURL, insertEntrySQL("shop.incoming", "incoming", 1))
	p.expect(arrivals{"subscriber noted": "1", "subscriber incoming": "1"})
}
