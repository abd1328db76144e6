// Package minheap has the heap of the simulations. They push millions of items, and container/heap would allocate for each.
package minheap

// Of has its smallest item at index 0. The zero value is an empty heap.
type Of[T interface{ Before(T) bool }] []T

// Push adds an item.
func (h *Of[T]) Push(item T) {
	*h = append(*h, item)
	for all, i := *h, len(*h)-1; i > 0 && all[i].Before(all[(i-1)/2]); i = (i - 1) / 2 {
		all[i], all[(i-1)/2] = all[(i-1)/2], all[i]
	}
}

// Pop removes the smallest item. The heap must not be empty.
func (h *Of[T]) Pop() T {
	all, last := *h, len(*h)-1
	first := all[0]
	all[0], *h = all[last], all[:last]
	for i, child := 0, 1; child < last; i, child = child, 2*child+1 {
		if child+1 < last && all[child+1].Before(all[child]) {
			child++
		}
		if !all[child].Before(all[i]) {
			break
		}
		all[i], all[child] = all[child], all[i]
	}
	return first
}
