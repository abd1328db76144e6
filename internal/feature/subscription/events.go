package subscription

// EventsByReceiver returns the names and patterns that each subscriber and recorded receiver gets.
func (s *Subscribers) EventsByReceiver() map[string][]string {
	events := map[string][]string{}
	for _, row := range s.active {
		events[row.receiver] = append(events[row.receiver], row.names...)
	}
	for _, recorded := range s.Records.Receivers {
		events[recorded.Name] = append(events[recorded.Name], recorded.Names...)
	}
	return events
}
