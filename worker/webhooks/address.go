package webhooks

import (
	"errors"
	"net/netip"
	"slices"
)

var (
	errInner  = errors.New("the address is not public: correct the endpoint's URL, or add it to Options.AllowNetworks")
	errDenied = errors.New("the address is in Options.DenyNetworks: correct the endpoint's URL")
)

var (
	// publicIPv6 has all public addresses of IPv6. Loopback, private, link-local and multicast ones are outside.
	publicIPv6 = netip.MustParsePrefix("2000::/3")
	// nat64 is how a network without IPv4 reaches IPv4. The last 4 bytes are the address.
	nat64 = netip.MustParsePrefix("64:ff9b::/96")
)

// special has the other ranges that are not public.
var special = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"),       // this host
	netip.MustParsePrefix("10.0.0.0/8"),      // private
	netip.MustParsePrefix("100.64.0.0/10"),   // carrier-grade NAT
	netip.MustParsePrefix("127.0.0.0/8"),     // loopback
	netip.MustParsePrefix("169.254.0.0/16"),  // link-local, with the metadata services of clouds
	netip.MustParsePrefix("172.16.0.0/12"),   // private
	netip.MustParsePrefix("192.0.0.0/24"),    // protocols
	netip.MustParsePrefix("192.0.2.0/24"),    // documentation
	netip.MustParsePrefix("192.88.99.0/24"),  // relays of 6to4
	netip.MustParsePrefix("192.168.0.0/16"),  // private
	netip.MustParsePrefix("198.18.0.0/15"),   // benchmarks
	netip.MustParsePrefix("198.51.100.0/24"), // documentation
	netip.MustParsePrefix("203.0.113.0/24"),  // documentation
	netip.MustParsePrefix("224.0.0.0/4"),     // multicast
	netip.MustParsePrefix("240.0.0.0/4"),     // reserved, and broadcast
	netip.MustParsePrefix("2001::/23"),       // protocols, with Teredo
	netip.MustParsePrefix("2001:db8::/32"),   // documentation
	netip.MustParsePrefix("2002::/16"),       // 6to4
	netip.MustParsePrefix("3fff::/20"),       // documentation

	// These look public, but lead to inner services in a cloud.
	netip.MustParsePrefix("34.118.224.0/20"),       // Services of a GKE cluster
	netip.MustParsePrefix("161.26.0.0/16"),         // IBM Cloud's infrastructure
	netip.MustParsePrefix("166.8.0.0/14"),          // IBM Cloud's private endpoints
	netip.MustParsePrefix("168.63.129.16/32"),      // Azure's platform
	netip.MustParsePrefix("199.36.153.4/30"),       // restricted.googleapis.com
	netip.MustParsePrefix("199.36.153.8/30"),       // private.googleapis.com
	netip.MustParsePrefix("2600:2d00:0:4::/64"),    // Services of a GKE cluster
	netip.MustParsePrefix("2600:2d00:2:1000::/56"), // restricted.googleapis.com
	netip.MustParsePrefix("2600:2d00:2:2000::/56"), // private.googleapis.com
}

// checkAddress accepts an address with its port if it is public or allowed, and not denied.
func (o Options) checkAddress(address string) error {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil || parsed.Addr().Zone() != "" { // a zone names an interface of this host
		return errInner
	}
	ip := parsed.Addr().Unmap()
	if nat64.Contains(ip) {
		ip = netip.AddrFrom4([4]byte(ip.AsSlice()[12:]))
	}
	contains := func(network netip.Prefix) bool { return network.Contains(ip) }
	denies := func(network netip.Prefix) bool { // in any form of an IPv4 address
		mapped := network.Addr().Is4In6() && network.Contains(netip.AddrFrom16(ip.As16()))
		return contains(network) || network.Contains(parsed.Addr()) || mapped
	}
	if slices.ContainsFunc(o.DenyNetworks, denies) {
		return errDenied
	}
	isPublic := (ip.Is4() || publicIPv6.Contains(ip)) && !slices.ContainsFunc(special, contains)
	if !isPublic && !slices.ContainsFunc(o.AllowNetworks, contains) {
		return errInner
	}
	return nil
}
