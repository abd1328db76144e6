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
	name := top.text("service")
	if named := f.reg.Service(); name != "" && named != "" && name != named {
		top.fail("service", "%.120q differs from %q, which the program, --service or an earlier file has set: use one name",
			name, named)
	} else if err := waybill.NewRegistry(name).Err(); err != nil {
		f.fail(top.line("service"), "%v", err)
	}
	f.declarations = append(f.declarations, func(reg *waybill.Registry) { reg.SetService(name) })
}
