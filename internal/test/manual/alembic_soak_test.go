//go:build soak

package manual_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Alembic proposes to drop Waybill's tables, unless it has the filter of sqlite.md.
func TestAlembicKeepsTheTables(t *testing.T) {
	t.Parallel()
	if out, err := exec.CommandContext(t.Context(), "../services/services.sh", "drivers").CombinedOutput(); err != nil {
		t.Fatalf("install Alembic: %v\n%s", err, out)
	}
	s := newShell(t, "sqlite:shop.db", "local:", "")
	const alembic = "/usr/bin/python3 -m alembic "
	s.run("bridge migrate && " + alembic + "init migrations")
	generate := func(configure string) string {
		env := `
import sqlalchemy as sa
from alembic import context

target_metadata = sa.MetaData()
sa.Table("orders", target_metadata, sa.Column("id", sa.Integer, primary_key=True))
connection = sa.create_engine("sqlite:///shop.db").connect()
` + configure + "\ncontext.run_migrations()\n"
		s.must(os.WriteFile(filepath.Join(s.dir, "migrations", "env.py"), []byte(env), 0o600))
		migration := s.run(alembic + "revision --autogenerate && cat migrations/versions/*.py && rm migrations/versions/*.py")
		upgrade, _, _ := strings.Cut(migration, "def downgrade")
		return upgrade
	}

	plain := generate("context.configure(connection=connection, target_metadata=target_metadata)")
	if !strings.Contains(plain, "op.drop_table('waybill_delivery')") {
		t.Errorf("without the filter, Alembic proposes:\n%s", plain)
	}
	filtered := generate(regexp.MustCompile("(?ms)^```python\n(.*?)^```$").FindStringSubmatch(pages(t)["sqlite.md"])[1])
	if strings.Contains(filtered, "op.drop_") || !strings.Contains(filtered, "op.create_table('orders'") {
		t.Errorf("with the filter, Alembic proposes:\n%s", filtered)
	}
}
