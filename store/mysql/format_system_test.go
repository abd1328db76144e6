//go:build system || soak

package mysql_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/waybill-go/waybill/internal/storage/port"
	"github.com/waybill-go/waybill/internal/storage/schema"
	"github.com/waybill-go/waybill/internal/storage/sqldb"
	"github.com/waybill-go/waybill/internal/test/services"
	"github.com/waybill-go/waybill/store/mysql"
)

const defaultNamespace = schema.MySQL("waybill")

func databaseOfFormat2(t *testing.T) (url string) {
	url = services.MySQL(t)
	services.MySQLExec(t, url, defaultNamespace.Steps(0)[0].SQL)
	return url
}

func TestStepCountsOnlyWhenItIsComplete(t *testing.T) {
	t.Parallel()
	statements := defaultNamespace.Statements(2)
	ofStep3 := []string{"batch.parent_id", "delivery.may_finish"}
	lastOf := func(step int) int { return len(statements) - len(defaultNamespace.Statements(step)) - 1 }
	for done, columns := range map[int][]string{
		2: ofStep3, lastOf(3): ofStep3, lastOf(4): {sqldb.Format9}, lastOf(5): {"schedule_key", "shared_rate"},
	} {
		for name, finish := range map[string]func(t *testing.T, url string){
			"script": func(t *testing.T, url string) { services.MySQLExec(t, url, schema.Script(defaultNamespace.Steps(2))) },
			"Migrate": func(t *testing.T, url string) {
				if _, err := migrate(t, url); err != nil {
					t.Fatal(err)
				}
			},
		} {
			t.Run(fmt.Sprint(name, " after ", done, " statements"), func(t *testing.T) {
				url := databaseOfFormat2(t)
				services.MySQLExec(t, url, strings.Join(statements[:done], ";\n"))
				st, err := mysql.Open(t.Context(), url, shopReceivers())
				if err != nil {
					t.Fatal(err)
				}
				defer st.Close()
				for _, want := range []bool{false, true} {
					for _, column := range columns {
						if has, err := port.Of(st).Tables().Has(t.Context(), column); has != want || err != nil {
							t.Errorf("Has(%s) = %t, %v, want %t", column, has, err, want)
						}
					}
					finish(t, url)
				}
			})
		}
	}
}

func TestMigrateKeepsAUsableFormatWithoutTheGrant(t *testing.T) {
	t.Parallel()
	url := databaseOfFormat2(t)
	user, address := services.MySQLUser(t, url)
	services.MySQLExec(t, url, "REVOKE ALTER, INDEX ON * FROM "+user)
	changed, err := migrate(t, address)
	if err := errors.Join(err, tryOpen(t, address)); changed || err != nil {
		t.Errorf("without ALTER, changed is %t, with the error %v", changed, err)
	}
	services.MySQLExec(t, url, "GRANT ALTER ON * TO "+user)
	if changed, err := migrate(t, address); !changed || err != nil {
		t.Errorf("with ALTER, changed is %t, with the error %v", changed, err)
	}
}
