package asynq

import "github.com/hibiken/asynq"

// These methods need only Redis. Recorded tasks have no group, and run in the same servers as plain ones.

// CancelProcessing cancels the context of an active task.
func (i *Inspector) CancelProcessing(id string) error {
	return i.plain.CancelProcessing(id)
}

// PauseQueue stops the servers from starting tasks of a queue.
func (i *Inspector) PauseQueue(queue string) error {
	return i.plain.PauseQueue(queue)
}

// UnpauseQueue ends the pause of a queue.
func (i *Inspector) UnpauseQueue(queue string) error {
	return i.plain.UnpauseQueue(queue)
}

// History returns how many tasks the servers processed on each of the last n days.
func (i *Inspector) History(queue string, n int) ([]*asynq.DailyStats, error) {
	if err := i.announce(queue); err != nil {
		return nil, err
	}
	return i.plain.History(queue, n)
}

// Groups returns the groups of a queue.
func (i *Inspector) Groups(queue string) ([]*asynq.GroupInfo, error) {
	return i.plain.Groups(queue)
}

// ListAggregatingTasks returns a page of the tasks of a group.
func (i *Inspector) ListAggregatingTasks(queue, group string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error) {
	if err := i.announce(queue); err != nil {
		return nil, err
	}
	return i.plain.ListAggregatingTasks(queue, group, opts...)
}

// DeleteAllAggregatingTasks deletes the tasks of a group and returns their number.
func (i *Inspector) DeleteAllAggregatingTasks(queue, group string) (int, error) {
	if err := i.announce(queue); err != nil {
		return 0, err
	}
	return i.plain.DeleteAllAggregatingTasks(queue, group)
}

// ArchiveAllAggregatingTasks archives the tasks of a group and returns their number.
func (i *Inspector) ArchiveAllAggregatingTasks(queue, group string) (int, error) {
	if err := i.announce(queue); err != nil {
		return 0, err
	}
	return i.plain.ArchiveAllAggregatingTasks(queue, group)
}

// RunAllAggregatingTasks runs the tasks of a group and returns their number.
func (i *Inspector) RunAllAggregatingTasks(queue, group string) (int, error) {
	if err := i.announce(queue); err != nil {
		return 0, err
	}
	return i.plain.RunAllAggregatingTasks(queue, group)
}

// Servers returns the running servers.
func (i *Inspector) Servers() ([]*asynq.ServerInfo, error) {
	return i.plain.Servers()
}

// ClusterKeySlot returns the hash slot of a queue.
func (i *Inspector) ClusterKeySlot(queue string) (int64, error) {
	return i.plain.ClusterKeySlot(queue)
}

// ClusterNodes returns the nodes that have a queue.
func (i *Inspector) ClusterNodes(queue string) ([]*asynq.ClusterNode, error) {
	return i.plain.ClusterNodes(queue)
}

// SchedulerEntries returns the entries of the running schedulers.
func (i *Inspector) SchedulerEntries() ([]*asynq.SchedulerEntry, error) {
	return i.plain.SchedulerEntries()
}

// ListSchedulerEnqueueEvents returns a page of the tasks that a scheduler's entry has enqueued.
func (i *Inspector) ListSchedulerEnqueueEvents(
	entryID string, opts ...asynq.ListOption,
) ([]*asynq.SchedulerEnqueueEvent, error) {
	return i.plain.ListSchedulerEnqueueEvents(entryID, opts...)
}
