package killed

import "github.com/waybill-go/waybill/internal/storage/port"

func (w *Watcher) SetDriver(driver port.Driver) { w.driver = driver }
