//go:build !race

package budget

const allocationsRepeat = true
