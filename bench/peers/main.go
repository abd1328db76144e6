// Command peers is the command bench with Watermill. It is a separate module, so that users of
// Waybill do not download Watermill.
package main

import "github.com/waybill-go/waybill/bench/internal/suite"

func main() { suite.Main(forwarders...) }
