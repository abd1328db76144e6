package asynq

import "github.com/hibiken/asynq"

// TaskInspector is an *asynq.Inspector or an *Inspector, for a program that chooses one when it starts.
// It has the methods of Asynq 0.26.
type TaskInspector interface {
	DeleteQueue(queue string, force bool) error
	GetQueueInfo(queue string) (*asynq.QueueInfo, error)
	Groups(queue string) ([]*asynq.GroupInfo, error)
	History(queue string, n int) ([]*asynq.DailyStats, error)
	PauseQueue(queue string) error
	Queues() ([]string, error)
	UnpauseQueue(queue string) error

	ArchiveTask(queue, id string) error
	CancelProcessing(id string) error
	DeleteTask(queue, id string) error
	GetTaskInfo(queue, id string) (*asynq.TaskInfo, error)
	RunTask(queue, id string) error
	UpdateTaskPayload(queue, id string, payload []byte) error

	ListActiveTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)
	ListAggregatingTasks(queue, group string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)
	ListArchivedTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)
	ListCompletedTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)
	ListPendingTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)
	ListRetryTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)
	ListScheduledTasks(queue string, opts ...asynq.ListOption) ([]*asynq.TaskInfo, error)

	ArchiveAllAggregatingTasks(queue, group string) (int, error)
	ArchiveAllPendingTasks(queue string) (int, error)
	ArchiveAllRetryTasks(queue string) (int, error)
	ArchiveAllScheduledTasks(queue string) (int, error)
	DeleteAllAggregatingTasks(queue, group string) (int, error)
	DeleteAllArchivedTasks(queue string) (int, error)
	DeleteAllCompletedTasks(queue string) (int, error)
	DeleteAllPendingTasks(queue string) (int, error)
	DeleteAllRetryTasks(queue string) (int, error)
	DeleteAllScheduledTasks(queue string) (int, error)
	RunAllAggregatingTasks(queue, group string) (int, error)
	RunAllArchivedTasks(queue string) (int, error)
	RunAllRetryTasks(queue string) (int, error)
	RunAllScheduledTasks(queue string) (int, error)

	Close() error
	ClusterKeySlot(queue string) (int64, error)
	ClusterNodes(queue string) ([]*asynq.ClusterNode, error)
	ListSchedulerEnqueueEvents(entryID string, opts ...asynq.ListOption) ([]*asynq.SchedulerEnqueueEvent, error)
	SchedulerEntries() ([]*asynq.SchedulerEntry, error)
	Servers() ([]*asynq.ServerInfo, error)
}

var (
	_ TaskInspector = (*asynq.Inspector)(nil)
	_ TaskInspector = (*Inspector)(nil)
)
