//go:build soak

package main

import "github.com/waybill-go/waybill/internal/test/soak"

var orderCount = soak.Longer(2000)
