//go:build soak

package truth

import "github.com/waybill-go/waybill/internal/test/soak"

func init() { scenarios, scenariosOnMySQL = soak.Longer(1000), soak.Longer(100) }
