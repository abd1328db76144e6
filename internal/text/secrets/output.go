package secrets

import "io"

// HideError returns an error without the secrets in its text, or nil for nil.
func (s *Secrets) HideError(err error) error {
	if err == nil {
		return nil
	}
	return WithText(err, s.Hide(err.Error()))
}

// WithText returns an error that wraps err, but has another text.
func WithText(err error, text string) error {
	if text == err.Error() {
		return err
	}
	return &hiddenError{err, text}
}

type hiddenError struct {
	cause error
	text  string
}

func (e *hiddenError) Error() string { return e.text }
func (e *hiddenError) Unwrap() error { return e.cause }

// HideIn returns a writer for a log, which writes whole lines.
func (s *Secrets) HideIn(out io.Writer) io.Writer { return hidingWriter{s, out} }

type hidingWriter struct {
	*Secrets
	out io.Writer
}

func (w hidingWriter) Write(line []byte) (int, error) {
	_, err := io.WriteString(w.out, w.Hide(string(line)))
	return len(line), err
}
