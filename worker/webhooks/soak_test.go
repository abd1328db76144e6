//go:build soak

package webhooks

const runsWithoutBreaks = true
