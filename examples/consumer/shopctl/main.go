// Command shopctl has all of bridge's commands, and knows the shop's receivers. It runs the relays:
//
//	shopctl relay --lane mail
package main

import (
	"os"

	"github.com/waybill-go/waybill/cli"
	"github.com/waybill-go/waybill/examples/consumer/internal/shop"
)

func main() { os.Exit(cli.Main(shop.Registry())) }
