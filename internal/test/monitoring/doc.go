// Package monitoring tests the alerts, the Grafana dashboard and the autoscaling in deploy against real metrics.
package monitoring
