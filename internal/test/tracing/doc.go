// Package tracing tests that traces and baggage reach receivers and tasks, on each store and through the queues.
package tracing
