package wire

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/waybill-go/waybill"
	"github.com/waybill-go/waybill/backend"
	"github.com/waybill-go/waybill/internal/engine/ability"
	"github.com/waybill-go/waybill/internal/text/secrets"
)

var (
	validScheme = regexp.MustCompile(`^[a-z][a-z0-9+.-]*$`)
	// Package url cannot split a list of hosts. The groups are the login and the options.
	urlSecrets = regexp.MustCompile(`(?s)^[^:]*:?/*(?:(.*)@)?[^?]*\??(.*)$`)
)

// CheckScheme returns an error unless a program can use the scheme for a queue of its own.
func CheckScheme(scheme string) error {
	if !validScheme.MatchString(scheme) {
		return errors.New("a scheme is not valid: use lower-case letters, digits and + . -, without ://, as in nats")
	}
	return nil
}

// OwnQueue is the queue of a program. It hides the secrets of its URL, because its errors reach logs, rows and the
// status. Call EnqueueTx and Watch only if the adapter has them.
type OwnQueue struct {
	backend.TaskBackend
	*secrets.Secrets
}

// NewOwnQueue returns a queue without an adapter. It treats the password and the value of each option as a secret.
func NewOwnQueue(rawURL string) (*OwnQueue, error) {
	parts := urlSecrets.FindStringSubmatch(rawURL)
	login, options := parts[1], parts[2]
	if strings.ContainsAny(login, "/?#") { // a client would quote a part of the password as the host
		return nil, errors.New("the URL has an @ after its host: give the login once, and percent-encode special " +
			"characters of the password and the options (@ is %40, / is %2F)")
	}
	_, password, _ := strings.Cut(login, ":")
	values := []string{"//" + login + "@", login, password} // a login without a password can be a token
	for option := range strings.SplitSeq(options, "&") {
		_, value, _ := strings.Cut(option, "=")
		values = append(values, option, value)
	}
	return &OwnQueue{Secrets: secrets.New(values...)}, nil
}

// WrappedAdapter lets package ability see which optional interfaces the queue has.
func (q *OwnQueue) WrappedAdapter() backend.TaskBackend { return q.TaskBackend }

func (q *OwnQueue) Enqueue(ctx context.Context, queue string, messages []waybill.Message) error {
	err := q.TaskBackend.Enqueue(ctx, queue, messages)
	known, ok := errors.AsType[*backend.EnqueueError](err)
	if !ok {
		return q.HideError(err)
	}
	hidden := &backend.EnqueueError{Err: q.HideError(known.Err), NotSent: known.NotSent}
	for _, r := range known.Rejected {
		hidden.Rejected = append(hidden.Rejected, backend.Rejection{Message: r.Message, Err: q.HideError(r.Err)})
	}
	return hidden
}

func (q *OwnQueue) Consume(ctx context.Context, queue string, slots int, handle backend.Handler) error {
	return q.HideError(q.TaskBackend.Consume(ctx, queue, slots, handle))
}

func (q *OwnQueue) Depth(ctx context.Context, queue string) (depth backend.Depth, err error) {
	if depther := ability.Declared[backend.Depther](q.TaskBackend); depther != nil {
		depth, err = depther.Depth(ctx, queue)
	}
	return depth, q.HideError(err)
}

func (q *OwnQueue) Check(ctx context.Context, queue string) (err error) {
	if checker := ability.Declared[backend.Checker](q.TaskBackend); checker != nil {
		err = checker.Check(ctx, queue)
	}
	return q.HideError(err)
}

func (q *OwnQueue) EnqueueTx(ctx context.Context, tx any, queue string, messages []waybill.Message) error {
	return q.HideError(ability.Own[backend.TxEnqueuer](q.TaskBackend).EnqueueTx(ctx, tx, queue, messages))
}

func (q *OwnQueue) Watch(ctx context.Context, queue string, switched func(reason error)) {
	ability.Declared[backend.Switcher](q.TaskBackend).Watch(ctx, queue, func(reason error) { switched(q.HideError(reason)) })
}
