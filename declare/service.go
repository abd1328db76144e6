package declare

import "github.com/waybill-go/waybill"

// readService lets the registry judge the name. A file that only has settings needs none.
func (f *file) readService(top *section, declaresWork bool) {
	if !top.has("service") {
		if declaresWork && f.reg.Service() == "" {
			f.fail(1, "the file doesn't say which service it belongs to: add a line such as service: shop")
		}
		return
	}
	f.service = top.text("service")
	probe := waybill.NewRegistry(f.reg.Service())
	if probe.SetService(f.service); probe.Err() != nil {
		top.fail("service", "%v", probe.Err())
	}
}
