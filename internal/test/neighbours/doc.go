// Package neighbours tests services that share one database, each with its own binaries, Redis and RabbitMQ. Package
// registrar tests the rules themselves.
package neighbours
