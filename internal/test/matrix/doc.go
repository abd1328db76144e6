// Package matrix tests Waybill on other versions of its servers, and through their failovers.
// It has only tests, which need the build tag matrix. `make matrix` runs them.
package matrix
