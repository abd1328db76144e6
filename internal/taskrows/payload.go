package taskrows

import "context"

type payloadsKey struct{}

// WithOwnPayloads marks a worker that gets the payloads from its queue. Its takes may leave them out.
func WithOwnPayloads(ctx context.Context, worker string) context.Context {
	return context.WithValue(ctx, payloadsKey{}, worker)
}

// HasOwnPayloads reports whether WithOwnPayloads has marked the worker.
func HasOwnPayloads(ctx context.Context, worker string) bool {
	return ctx.Value(payloadsKey{}) == worker
}
