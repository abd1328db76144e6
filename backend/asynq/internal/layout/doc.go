// Package layout has everything that Waybill knows about the insides of Asynq: Redis keys, Lua scripts,
// protobuf fields and private Go names. Package asynq uses only these functions and Asynq's public API.
//
// # Why the public API is not enough
//
//   - Asynq's client needs one round trip for each task, and a relay sends hundreds at once.
//   - The client cannot replace a task, set its number of retries, or check a task without enqueueing it.
//   - Asynq's server polls each queue, and fetches one task of any type per request.
//   - Asynq's Inspector cannot change a task under a condition, and fails if one key is missing.
//
// # What Waybill assumes
//
//	queue.go    The names of the keys. Pending and active ids are in lists, with the oldest at the right
//	            end. The other states are sorted sets, with a time in seconds as the score. A task is a hash
//	            with the fields msg, state, pending_since, result and unique_key.
//	proto.go    The numbers of the protobuf fields. The type comes first in the encoding of a task.
//	capture.go  The client enqueues with one script, whose keys and arguments have a known order.
//	enqueue.go  That script returns 1, or 0 for a known id. The lock of Unique has the id of its task, and
//	            a server deletes the lock after a success. The size of the archive.
//	fetch.go    How a server changes the keys when it fetches, completes and releases a task.
//	feed.go     The same, for the tasks of Asynq's own server.
//	dequeue.go  Two scripts of that server, and the private field with its slots. VerifyServer checks how it fetches.
//	servers.go  The key that lists the running servers.
//	copies.go   A server keeps the headers of a task and unknown fields of its hash.
//	list.go     The order in which the Inspector lists tasks, and how it describes them.
//	private.go  One private field and three private types.
//	legacy.go   Asynq 0.25 drops the headers of a task.
//	skipped.go  If a handler returns nil, its server then adds one to the total of processed tasks.
//
// # How the assumptions are checked
//
// Go can select a newer Asynq for a program than go.mod names. So Verify examines the linked client at
// startup, without Redis. It cannot see what Asynq's server does. TestContract checks that too: it compares
// this package with Asynq's client, server and Inspector on a real Redis. test-newest.sh runs it with the
// newest Asynq. When that has passed, add the version to testedVersions.
package layout
