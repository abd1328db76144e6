//go:build soak

package truth

import "github.com/waybill-go/waybill/internal/test/soak"

func init() { scenarios = soak.Longer(1000) }
