// Package reload follows files that can be replaced while the process runs, such as certificates.
package reload

import (
	"os"
	"slices"
	"sync"
)

// Value is a value that is loaded from files.
type Value[T any] struct {
	paths []string
	load  func() (T, error)

	mu    sync.Mutex
	files []os.FileInfo // before the last load
	value T
}

// New returns the error of the first load. Its value is used in any case.
func New[T any](load func() (T, error), paths ...string) (r *Value[T], err error) {
	r = &Value[T]{paths: paths, load: load}
	r.files = r.stat()
	r.value, err = load()
	return r, err
}

// Current loads the value again if a file has changed. If that fails, as for a half-written file,
// it keeps the previous value and returns the error once.
func (r *Value[T]) Current() (T, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	files := r.stat()
	if slices.EqualFunc(files, r.files, unchanged) {
		return r.value, nil
	}
	r.files = files
	value, err := r.load()
	if err == nil {
		r.value = value
	}
	return r.value, err
}

// Forget makes the next call of Current load the files that exist, even if they haven't changed.
func (r *Value[T]) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files = nil
}

// stat leaves out missing files, and pipes, which can be read only once.
func (r *Value[T]) stat() (files []os.FileInfo) {
	for _, path := range r.paths {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	return files
}

func unchanged(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.Mode() == b.Mode() && a.ModTime().Equal(b.ModTime())
}
