package declare_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/declare"
)

func ExampleLoad() {
	folder, err := os.MkdirTemp("", "shop")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "receivers.yaml")
	if err := os.WriteFile(path, []byte(`
receivers:
  - key: crm.sync
    event: order.placed
    lane: crm
    lease: 60s
    http: https://crm.example.com/hooks
`), 0o600); err != nil {
		fmt.Println(err)
		return
	}

	reg := waybill.NewRegistry("shop")
	if err := declare.Load(reg, path); err != nil {
		fmt.Println(err)
		return
	}
	for _, r := range reg.Receivers("") {
		fmt.Println(r.Key, "receives", r.Event, "in lane", r.Lane)
	}
	// Output:
	// crm.sync receives order.placed in lane crm
}
