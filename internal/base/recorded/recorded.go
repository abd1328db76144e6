// Package recorded lets package owners change a waybill.Registry in a way that programs can't.
package recorded

// Replace gives one *waybill.Registry the receivers and lanes of another, which nobody may use afterwards. A store keeps its
// registry for life, so this is how a stock relay follows a deploy. Package waybill sets it.
var Replace func(into, from any)
