package sizing

// fifo is a first-in, first-out queue.
type fifo[T any] struct {
	items []T
	head  int
}

func (q *fifo[T]) len() int    { return len(q.items) - q.head }
func (q *fifo[T]) push(item T) { q.items = append(q.items, item) }
func (q *fifo[T]) first() *T   { return &q.items[q.head] }
func (q *fifo[T]) last() T     { return q.items[len(q.items)-1] }

func (q *fifo[T]) popLast() T {
	item := q.last()
	q.items = q.items[:len(q.items)-1]
	return item
}

func (q *fifo[T]) pop() T {
	item := q.items[q.head]
	q.head++
	if q.head > 1024 && q.head > len(q.items)/2 { // free the memory of old items
		q.items = q.items[:copy(q.items, q.items[q.head:])]
		q.head = 0
	}
	return item
}

// heap returns its smallest item first. container/heap would allocate for each item.
type heap[T any] struct {
	items []T
	less  func(a, b T) bool
}

func (h *heap[T]) len() int { return len(h.items) }

func (h *heap[T]) push(item T) {
	h.items = append(h.items, item)
	for i := len(h.items) - 1; i > 0; {
		parent := (i - 1) / 2
		if !h.less(h.items[i], h.items[parent]) {
			return
		}
		h.items[i], h.items[parent] = h.items[parent], h.items[i]
		i = parent
	}
}

func (h *heap[T]) pop() T {
	smallest, last := h.items[0], len(h.items)-1
	h.items[0] = h.items[last]
	h.items = h.items[:last]
	for i := 0; ; {
		child := 2*i + 1
		if child+1 < last && h.less(h.items[child+1], h.items[child]) {
			child++
		}
		if child >= last || !h.less(h.items[child], h.items[i]) {
			return smallest
		}
		h.items[i], h.items[child] = h.items[child], h.items[i]
		i = child
	}
}
