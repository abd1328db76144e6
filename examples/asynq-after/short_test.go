//go:build system && !soak

package main

const orderCount = 400
