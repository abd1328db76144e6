package webhooks

import (
	"net"
	"net/netip"
	"strings"
	"testing"
)

// These tests call only the rule. They open no connection and look up no name.

func wantAddresses(t *testing.T, options Options, want error, addresses string) {
	t.Helper()
	for address := range strings.FieldsSeq(addresses) {
		if _, err := netip.ParseAddr(address); err != nil {
			t.Fatal(err)
		}
		if got := options.checkAddress(net.JoinHostPort(address, "443")); got != want {
			t.Errorf("%s: got %v, want %v", address, got, want)
		}
	}
}

func TestInnerAddressesAreRefused(t *testing.T) {
	t.Parallel()
	const ipv4 = `0.0.0.0 0.255.255.255 10.0.0.0 10.255.255.255 100.64.0.0 100.100.100.200 100.127.255.255
		127.0.0.1 127.255.255.255 168.63.129.16 169.254.0.0 169.254.169.254 172.16.0.0 172.31.255.255 192.0.0.192
		192.0.2.1 192.88.99.1 192.168.0.0 192.168.255.255 198.18.0.0 198.19.255.255 198.51.100.1 203.0.113.1
		224.0.0.1 239.255.255.255 240.0.0.1 255.255.255.255
		34.118.224.0 34.118.239.255 161.26.0.0 161.26.255.255 166.8.0.0 166.11.255.255 199.36.153.4 199.36.153.11`
	for address := range strings.FieldsSeq(ipv4) {
		for _, prefix := range []string{"", "::ffff:", "64:ff9b::", "64:ff9b:1::", "::", "::ffff:0:"} {
			wantAddresses(t, Options{}, errInner, prefix+address)
		}
	}
	wantAddresses(t, Options{}, errInner, `:: ::1 100::1 fc00::1 fd00:ec2::254 fe80::1 fec0::1 ff02::1 ff0e::1 5f00::1
		2001::1 2001:2::1 2001:1ff::1 2001:db8::1 2002:7f00:1::1 2002:808:808::1 3fff::1 2600:2d00:2:1000:: 2600:2d00:2:2000::
		2600:2d00:0:4::1 2600:2d00:0:4:ffff:ffff:ffff:ffff fe80::1%eth0 ::1%lo 2600::1%eth0 ::ffff:10.0.0.1%eth0`)
	for _, text := range []string{"", "localhost:80", "8.8.8.8", "010.0.0.1:80", "2130706433:80"} {
		if (Options{}).checkAddress(text) == nil {
			t.Errorf("%q is no address with a port, and was accepted", text)
		}
	}
}

func TestPublicAddressesAreAccepted(t *testing.T) {
	t.Parallel()
	wantAddresses(t, Options{}, nil, `1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0
		169.253.255.255 169.255.0.0 172.15.255.255 172.32.0.0 192.0.1.0 192.167.255.255 192.169.0.0 198.17.255.255
		198.20.0.0 223.255.255.255 ::ffff:11.0.0.1 64:ff9b::11.0.0.1 2001:200::1 2003::1 2600::1 2a00::1
		34.118.223.255 34.118.240.0 161.27.0.0 166.12.0.0 199.36.153.12 2600:2d00:0:5::1`)
}

func TestExceptionAllowsOnlyItsNetwork(t *testing.T) {
	t.Parallel()
	allowed := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("fd12::/16"), nat64}
	wantAddresses(t, Options{AllowNetworks: allowed}, nil, "10.1.0.0 10.1.255.255 ::ffff:10.1.2.3 fd12::1 11.0.0.1")
	wantAddresses(t, Options{AllowNetworks: allowed}, errInner, "10.0.255.255 10.2.0.0 127.0.0.1 fd13::1 fd12::1%eth0 64:ff9b::127.0.0.1")
}

func TestDeniedNetworkWinsOverAllOtherRules(t *testing.T) {
	t.Parallel()
	options := Options{AllowNetworks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("11.0.0.1/32")}}
	for network := range strings.FieldsSeq("11.0.0.0/24 10.1.0.0/16 2600::/32 ::ffff:12.0.0.0/120") {
		options.DenyNetworks = append(options.DenyNetworks, netip.MustParsePrefix(network))
	}
	wantAddresses(t, options, errDenied, "11.0.0.1 11.0.0.255 ::ffff:11.0.0.2 64:ff9b::11.0.0.2 10.1.2.3 2600::1 12.0.0.1")
	wantAddresses(t, options, nil, "11.0.1.0 10.2.0.0 2600:1::1 12.0.1.0")
}
