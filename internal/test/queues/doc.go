// Package queues tests how package bridge starts, delivers and shares its slots, on the real queues and the local one.
package queues
