package port

// Misses records the events for which a receiver got no delivery.
type Misses interface{}
