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
	if named := f.reg.Service(); f.service != "" && named != "" && f.service != named {
		top.fail("service", "%.120q differs from %q, which the program, --service or an earlier file has set: use one name",
			f.service, named)
		return
	}
	top.failWith("service", waybill.NewRegistry(f.service).Err())
}
