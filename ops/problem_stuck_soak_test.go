//go:build soak

package ops_test

import "github.com/waybill-go/waybill/internal/test/soak"

func init() { faultSeeds = soak.Longer(8 * len(faults)) }
