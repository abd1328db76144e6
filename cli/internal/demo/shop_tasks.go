package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/hibiken/asynq"
)

const (
	taskQueue    = "background"   // of the shop's Asynq server
	imageResize  = "image:resize" // often needs a retry, and has failed tasks
	brokenImages = 3              // are enqueued at the start, and fail for good
	imageTimeout = "download the image: i/o timeout"
)

var inTaskQueue = asynq.Queue(taskQueue)

func anyTaskType() string { return oneOf("search:index", "search:index", "email:welcome", imageResize) }

func newTask(taskType string, order int) *asynq.Task {
	return asynq.NewTask(taskType, fmt.Appendf(nil, `{"order": %d}`, order))
}

func usualTaskRun(taskType string) time.Duration {
	if taskType == imageResize {
		return time.Second
	}
	return 100 * time.Millisecond
}

func (s *shop) runTask(ctx context.Context, task *asynq.Task) error {
	if err := work(ctx, usualTaskRun(task.Type())); err != nil || task.Type() != imageResize {
		return err
	}
	var image struct{ Order int }
	switch err := json.Unmarshal(task.Payload(), &image); {
	case err != nil:
		return err
	case image.Order < firstOrder && s.isFirstRun(imageResize, image.Order):
		return fmt.Errorf("decode the image: unknown format: %w", asynq.SkipRetry)
	case image.Order >= firstOrder && rand.Float64() < busyShare:
		return errors.New(imageTimeout)
	}
	return nil
}
