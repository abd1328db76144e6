// Package legacy keeps the URLs, values and JSON keys of format 1 (commit e0858d5) working. Package cli has
// the flags and commands of that release in legacy.go.
//
// The help shows none of them. A name that exists in both releases has today's meaning.
//
// docs/operate/upgrade-format-1.md has the steps of the upgrade, and refers to the lists below. Each item has the old
// name on the left of its arrow, and the replacement or the present behaviour on the right.
//
// # Commands and files
//
//   - migrate down → fails, because migrations only go forward
//   - SIGHUP reloads the receivers → restart the process instead
//   - river+sqlite:, or river: with SQLite → they fail; use local: instead
//   - river: without a schema → uses the search_path; to keep your old tables, write river:?schema=waybill_river
//   - site: relay → only works if all the lane's receivers have it; otherwise workers run the receiver
//   - max_attempts defaults to 5, and cap to 1h → both defaults are higher; see docs/failures.md
//   - handoff_lease defaults to the receiver's lease → the queue lease has its own default
//   - /livez and /readyz respond with JSON → they respond with text, and the same status codes
//
// # Flags and URLs
//
//   - --wake-interval, --orphan-after, --strict, their variables, ?passive, ?poll_only → ignored with a warning
//   - status --admin → warns, and reads the processes from the database
//   - size --plot a.png → warns, and writes a.png.svg
//   - a list of RabbitMQ URLs → nodes with another scheme, user or virtual host than the first are ignored with a
//     warning
//   - default --lease of simulate: 1 minute → 5 minutes; --workers alone changes the rate, not the time of a run
//
// # JSON keys of commands
//
//   - status: failed → counts what dead counts; the old number is retrying of each receiver
//   - status: succeeded, cancelled → null if the size of the tables × (receivers + 1) is above 200 MiB
//   - status: unknown_events, oldest_waiting_seconds → null from 10,000 owed or queued deliveries on, respectively
//   - status: queue.error → queue_error of the lane
//   - status: wake_ups.heard → null while no relay runs
//   - status: live → has only the windows of the lanes; see processes, and the metrics of waits and refusals
//   - size: verdict → long enough for fine, and too short for lapses
//   - size: dead_worker_wait_seconds → gone: it is the receiver's lease
//   - size: held_back, span_seconds, busy_settled_rows, last_queue_wait_seconds, queue_error in live → gone
//   - size, simulate: inputs → has no notes, and lacks most values that no flag sets
//   - simulate: events, reported → gone
//
// # Metrics
//
// All names begin with waybill_. The label site is gone, and the receiver "(undeclared)" is "undeclared".
//
//   - deliveries{status}, scheduled_deliveries, in_flight_rows → deliveries{state}
//   - oldest_owed_seconds, oldest_waiting_seconds → oldest_seconds, queue_oldest_seconds
//   - queue_consumers, read_errors_total → slots, database_up
//   - passes_total, pass_errors_total → polls_total, poll_errors_total
//   - claims_total, given_back_total → claimed_total, released_total
//   - lane_paused, listening → paused, relay_notified
//   - window_rows, window_waiting_rows, drain_rows_per_second, stalled → window_size, window_waiting,
//     window_drain_per_second, window_stalled
//   - takes_total, acks_total{status} → queue_wait_seconds_count, attempts_total{outcome}
//   - refusals_total, refusal_seconds_total → refused_total, refused_seconds_total
//   - lease_used_ratio → queue_wait_seconds compared with queue_lease_seconds
//   - wakes_total, probes_total, lease_extensions_total → none
//
// # Package waybill
//
// Names that are not listed still exist. Fields and methods move with their type.
//
//   - Dead, Failed, Claimed → Failed, Pending after an attempt, Queued or Running
//   - Status.Owed → !Status.Settled()
//   - Orphaned, OrphanedOutcome → none: such deliveries stay pending
//   - RawEvent, PlannedEvent → Event, Plan
//   - OnAny, AnyEvent → Registry.Add with Event: "*"
//   - OnTx, Receiver.TxKind, Receiver.Transactional → OnTx with a typed transaction, TxType, RunTx != nil
//   - Decode → takes Delivery.Event
//   - Targets, TargetsOf, TargetsOfTx, Options.Targets → OnEach; the store's TxFrom returns the transaction
//   - DueTime, DueOf, DueOfTx, Options.Due → Options.Delay, or Target.DueAt in OnEach
//   - Site, SiteTask, SiteRelay, Options.Site → LaneOptions.InRelay
//   - Options.Heartbeat → a Timeout longer than the Lease
//   - Options.Eager, EagerStore, EagerFired, FiredRequest, Committed, CommitHook → bridge.Run in the process that
//     fires
//   - Backoff.Cap, Backoff.Ceiling → Max, Step
//   - Retention, EventOptions.Retention, Consumption, OnceSucceeded, OnceSettled → EventOptions.Keep and Delete
//   - DuplicateError.Key, DuplicateError.EventID, DuplicateError.Is → errors.Is(err, ErrDuplicate); Fire also returns
//     the id
//   - LaneOptions.HandOffLease, Registry.HandOffLease, Registry.LaneHandOffLease → LaneOptions.QueueLease
//   - Registry.Lane, Registry.CheckLane → Registry.Lanes, a map
//   - Registry.LaneReceivers, Registry.NamedKeys, Registry.Leases, Keys, ReceiverLease → Registry.Receivers(lane)
//   - Registry.Refuses, NameOf → Receiver.Accepts, the event's name in Registry.Plan
//   - Registry.Clone, Registry.Replace → none: restart the process
//   - Delivery.Start, Delivery.HandedOffAt → Attempt and LostRuns, EnqueuedAt
//   - WithDelivery, WithLogger → Delivery.Context
//   - WithStore, StoreFrom → store.WithStore, store.From
//   - Receiver.Call, PanicError, ErrGoexit → Receiver.Run or waybilltest.Run; workers record a panic as an error
//   - Stamp, StampOf, ParseStamp → time.Time
//   - Claim, Message.Claim, Message.MarshalJSON → Message.ClaimedBy and ClaimedAt, with encoding/json
//   - QueueName, NewOwner, TargetDigest → store.Info.Queue, store.NewProcessID, store.TargetDigest
//   - RefusedCancelled, RefusedNoRow, RefusedUnclear → RefusedSettled, RefusedMissing, RefusedUnexplained
//   - RefusedReceiver, RefusedPaused → RefusedHere
//   - Taken.Refused, Taken.Receiver, NewLease → Taken.Refusal, Taken.Row.Receiver, Taken.Lease
//   - TakeRequest, Extender, Extension, RowState → Rows and Row
//   - CancelRequest, CancelResult → ops.Cancel with a store.Filter
//   - ReopenRequest, Hastener → ops.Retry
//   - Pause, PauseRequest, Pauser → store.Pause, store.PauseRequest, ops.Pause and ops.Resume
//   - Migrator, Migration → postgres.Migrate, sqlite.Open and river.Migrate
//   - Observer, Observation, ObservationKind, Observed… → relay.Hooks and worker.Hooks
//   - Window, ErrDeaf → store.QueueState, store.ErrNoNotifications
//   - TaskBackend, Consumer → backend.TaskBackend, for all lanes
//   - Handler, Checker, ErrOtherDatabase → the same names in backend
//   - TxBackend, Bounded, BacklogReader, Backlog → backend.TxEnqueuer, Limiter, Depther, Depth
//   - Result, AllResults, Enqueue… → backend.EnqueueError
//   - Reading, Known → a pointer; nil is unknown
//   - Unordered, Join → relay.Config.Unordered, worker.Config.Lanes
//   - Store, TxStore, TxClaimer, Claimer, Pooled, ListenChecker, StatusReader, EventReader, HistoryReader →
//     store.Store
//   - ClaimRequest, LapsedRequest, Hold → store.ClaimRequest
//   - ClaimedRow, GiveBack → store.Claimed, Store.Release
//   - Progress, ProgressRequest → store.Lane
//   - Ack, Outcome, Record → store.Ack and Store.Ack
//   - Tally, OwedEvent, InFlight, Due, DueRequest → Store.Counts
//   - EventsRequest, DecodeHeaders → store.EventFilter; Store.Events decodes headers
//   - HistoryRequest, HistoryRow, HistoryPage, WalkHistory → Store.History
//   - Judge, ParkedOutcome, DeferralPause, MaxRetryDelay, LeaseMargin, StampedLease, NeedsExtension, MessageKind,
//     Wake…, Coalescing → none: relays, workers and stores handle these
//
// # Other packages
//
// In all packages, the constants Default… are gone, except DefaultLane. A zero option selects the default.
//
//   - postgres, sqlite: New, Config → Open, Options with Namespace for Schema and Timeout for CallTimeout
//   - postgres, sqlite: OnTx, OnSQLTx, TxKind → waybill.OnTx
//   - postgres, sqlite: DB, SQLTx, Tx, Store.FireSQL → Fire with a waybill.Tx; see waybill.FromSQL
//   - postgres, sqlite: Store.FireAlone, Store.Within → FireNow, WithTx
//   - postgres, sqlite: Store.FireAll, Store.FireAllSQL → WithTx(tx).FireAll
//   - postgres, sqlite: Store.InTx, Store.InSQLTx → your own transaction, or Store.Transaction
//   - postgres, sqlite: Store.Cancel, Store.CancelSQL, Store.Reopen, Store.ReopenSQL → ops.Cancel and ops.Retry, on
//     WithTx(tx)
//   - postgres, sqlite: Store.… → the methods of store.Store, as listed above
//   - postgres, sqlite: Migrator, NewMigrator, NewMigratorDB → postgres.Migrate and Schema; sqlite.Open
//   - postgres, sqlite: OpenDB, Memory → Open with a pgx pool, the path ":memory:"
//   - asynq, amqp, river: New, Config → Open and Options; LaneOptions.Queue names the queue
//   - asynq, amqp, river: Backend.Backlog → Depth
//   - asynq: Options, Handler, LogRedis, ErrURL → Open, your handler that calls Worker.Deliver, redis.SetLogger, none
//   - amqp: ParseURLs, Err… → Open, backend.EnqueueError
//   - river: Migrator, NewMigrator → Migrate
//   - river: NewWithClient, Worker, NewWorker → Open on your River's schema
//   - river: OpenSQLite, NewSQLiteMigrator → none: use local.New
//   - local: Backend, Config, ErrFull → Queue, none, Queue.Room
//   - relay, worker: Config.WorkerID, Config.Observer → ID, Hooks
//   - relay: Config.WindowOff, Config.WindowHorizon, Config.ParkAfter → NoWindow, MaxWait, MaxLostRuns
//   - relay: Config.Local, Config.StandardLease, Config.PollOnly → LaneOptions.InRelay, LaneOptions.QueueLease,
//     postgres.Options.PollOnly
//   - relay: Config.WakeInterval, Config.OrphanAfter, Config.WindowMargin → none
//   - worker: Eager, EagerConfig, NewEager → bridge.Run
//   - worker: RunFunc → the function type in Middleware
//   - worker: Worker.Free, Worker.Stalled, ErrNotRunning → none; ops.Running shows the slots
//   - cli: Bridge, Program, Run, Execute, Worker → Main with your Commands, or Worker; both return the exit status
//   - demo: Ledger, Config.Made, River → Summary, Config.Opened, the URL river:
//   - declare: LoadFor, Read, Runners → LoadWith, Load with a file, none
//   - metrics: Config, Collector.Observe, Collector.Close → Config with Store, Queue and Backlog; RelayHooks and
//     WorkerHooks; none
//   - ops: Report, Counts, Receiver, UnknownEvent → Report with Receivers and Problems
//   - ops: Lanes, Lane, DeclaredLane, DeclaredLanes, Queue → Report.Lanes
//   - ops: AskProcesses, AskedProcess, Process, Live, LiveLane, WakeUps → Report.Processes
//   - ops: Pause, PauseOf → store.Pause
//   - ops: Running, HistoryStore, StaleCopies → Measure, store.Store, worker.Hooks.Refused
//   - sizing: Figure, Typed, Live, Source, From…, Input, Inputs, Seconds → plain numbers; Answer.Load has the inputs
//   - sizing: Load → NewLoad, with Backlog for Ahead and Run for Service
//   - sizing: Simulation, Scenario…, Window… → Scenario(name), with NoWindow, MaxWait, DueAt and Faults
//   - sizing: Answer, Prediction, Result, Cost → StaleMessages for StaleCopies, CollapseFrom for CollapseBacklog, End
//     for Stopped; WritesPerRow
//   - sizing: Running, Observed → ops.Measure, then Observe
//   - sizing: Compare, TradeOff → Predict for each lease
//   - sizing: Refusal, ErrMissing, ErrConflict, ErrTooLarge, ErrNeverBusy → ErrInvalid; Observed.LowerBound
//   - sizing: Batch, Batches, Stamp, Stamps, ErrRunTooLong, Burst.RelayRate, Burst.Poll → none
//   - window: Window, Rules, Look, Decision, Drain, Lapsed, LookGap, LongestGap, Never → the methods of Window;
//     Rules.MaxWait for Target
//   - waybilltest: Drain, Drained → Deliver, Delivered
//   - waybilltest: DrainTx, FiredTx, Binder → Deliver and Fired, on WithTx(tx) or the store of Postgres
//   - waybilltest: Fire, Firer → the store's FireNow
//   - waybilltest: Running, Store, Clock → the target of Run; store.Store
//   - backendtest, storetest: Harness, Backend, Consuming, Store, Row, Parcel → Harness and Run
//   - backendtest: Faults, NewFaults, Fate, Pass, Drop, Twice, Hold, Unanswered, Vanish → none: wrap a
//     backend.TaskBackend
package legacy
