package coverage

import "context"

// Share returns the result of survey, or a recent one with the same key. Nobody may change these Books afterwards.
type Share func(key string, survey func() (*Books, error)) (*Books, error)

type shareKey struct{}

// WithShare lets a caller that measures often, such as the dashboard, avoid adding up the same week each time.
func WithShare(ctx context.Context, share Share) context.Context {
	return context.WithValue(ctx, shareKey{}, share)
}

// Shared calls survey through the context's Share, if it has one.
func Shared(ctx context.Context, key string, survey func() (*Books, error)) (*Books, error) {
	if share, ok := ctx.Value(shareKey{}).(Share); ok {
		return share(key, survey)
	}
	return survey()
}
