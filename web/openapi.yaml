openapi: 3.1.0
info:
  title: Waybill
  version: "1"
  description: |
    What the dashboard shows and does, as JSON. Log in as for the pages.
    An error has the form {"error": "what failed, and what to do"}.
    Parameters can be in the query, or in a body that is a form or a JSON object.
    An unknown, repeated or unreadable parameter has the status 400, and nothing changes.
    Other wrong input has the status 400 or 404. Any other failure has the status 503, and the dashboard logs it.
    An action that stops after a part of its work has the status 200, and its text says why it stopped.
servers: [{url: ., description: below the path of the dashboard}]
security: [{login: []}]

paths:
  /api/openapi.yaml:
    get:
      summary: This description
      responses: {"200": {description: OpenAPI 3.1, content: {application/yaml: {}}}}
  /api/:
    get:
      summary: Problems, totals, the history, lanes, receivers and processes
      parameters: [{$ref: "#/components/parameters/range"}]
      responses: {"200": {description: The overview, content: {application/json: {schema: {$ref: "#/components/schemas/web.Overview"}}}}}
  /api/deliveries:
    get:
      summary: Find deliveries, newest first
      description: An id in q, or event:ID, leads to that delivery or event with the status 303.
        Here and in actions, q also takes schedule:NAME, dedupe_key:KEY, correlation_id:ID and message_id:ID.
        If no event matches, the status is 404,
        or 400 if a matching incoming row is not fired yet. batch:ID selects the deliveries of a batch. Only a retry
        includes the failures of its nested batches.
      parameters:
        - {$ref: "#/components/parameters/q"}
        - {$ref: "#/components/parameters/receiver"}
        - {$ref: "#/components/parameters/its_lane"}
        - {name: before, in: query, description: next of the previous page, schema: {type: integer}}
        - {$ref: "#/components/parameters/payload"}
      responses: {"200": {description: At most 50 deliveries, content: {application/json: {schema: {$ref: "#/components/schemas/web.Deliveries"}}}}}
  /api/delivery/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    get:
      summary: One delivery with its attempts
      parameters: [{$ref: "#/components/parameters/payload"}]
      responses: {"200": {description: The delivery, content: {application/json: {schema: {$ref: "#/components/schemas/web.Delivery"}}}}}
  /api/delivery/{id}/attempt:
    parameters: [{$ref: "#/components/parameters/id"}]
    post:
      summary: Send one delivery again, and wait up to 30 seconds for the answer
      parameters:
        - {$ref: "#/components/parameters/reason"}
        - {$ref: "#/components/parameters/early"}
        - {name: seen, in: query, description: "if an attempt has ended after this time, return that one instead", schema: {type: string}}
      responses: {"200": {description: The attempt, content: {application/json: {schema: {$ref: "#/components/schemas/store.Attempt"}}}}}
  /api/event/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    get:
      summary: One event with its deliveries
      parameters: [{$ref: "#/components/parameters/payload"}]
      responses: {"200": {description: The event, content: {application/json: {schema: {$ref: "#/components/schemas/ops.EventDetails"}}}}}
  /api/incoming:
    get:
      summary: The rows that programs have inserted with SQL, and that no relay has fired yet, oldest first
      parameters:
        - {$ref: "#/components/parameters/rows"}
        - {$ref: "#/components/parameters/failed"}
        - {$ref: "#/components/parameters/payload"}
        - {name: after, in: query, description: next of the previous page, schema: {type: integer}}
      responses: {"200": {description: At most 50 rows, content: {application/json: {schema: {$ref: "#/components/schemas/web.incomingList"}}}}}
  /api/errors:
    get:
      summary: Why attempts have failed, most frequent first
      parameters:
        - {name: since, in: query, description: "30m, 7d, 06:33 or a date; 1h without it", schema: {type: string}}
        - {$ref: "#/components/parameters/until"}
        - {$ref: "#/components/parameters/receiver"}
        - {$ref: "#/components/parameters/its_lane"}
      responses: {"200": {description: The causes, content: {application/json: {schema: {$ref: "#/components/schemas/web.Errors"}}}}}
  /api/actions:
    get:
      summary: Who has changed what and why, newest first
      parameters:
        - {name: action, in: query, description: "only those of one kind, such as retry", schema: {type: string}}
        - {name: before, in: query, description: the next of the previous page, schema: {type: integer}}
      responses: {"200": {description: A page of actions, content: {application/json: {schema: {$ref: "#/components/schemas/web.actionList"}}}}}
  /api/receivers:
    get:
      summary: When each receiver last succeeded
      parameters:
        - {name: quiet_for, in: query, description: "only those without a success in this time, as in 26h", schema: {type: string}}
      responses: {"200": {description: The receivers, content: {application/json: {schema: {$ref: "#/components/schemas/web.successes"}}}}}
  /api/receiver:
    get:
      summary: One receiver with its history, run times and waits, errors, limits and busiest keys
      parameters:
        - {name: name, in: query, required: true, description: of the receiver, schema: {type: string}}
        - {$ref: "#/components/parameters/range"}
      responses: {"200": {description: The receiver, content: {application/json: {schema: {$ref: "#/components/schemas/web.receiverPage"}}}}}
  /api/subscriptions:
    get:
      summary: The receivers that get the events of programs that don't declare them
      responses: {"200": {description: The subscriptions, content: {application/json: {schema: {$ref: "#/components/schemas/web.subscriptionList"}}}}}
  /api/schedules:
    get:
      summary: The schedules, with their times, pauses and requested runs
      parameters:
        - {name: key, in: query, description: also return the times of this key in each schedule that has it, schema: {type: string}}
      responses: {"200": {description: The schedules, content: {application/json: {schema: {$ref: "#/components/schemas/web.scheduleList"}}}}}
  /api/schedule_keys:
    get:
      summary: The keys of a schedule from EveryKey, with their times and errors
      parameters:
        - {name: schedule, in: query, required: true, schema: {type: string}}
        - {name: only, in: query, description: "failing keys have an error; overdue ones don't, and haven't been tried 30 seconds after their time", schema: {type: string, enum: [failing, overdue]}}
        - {name: after, in: query, description: the value of next in the previous page, schema: {type: string}}
      responses: {"200": {description: A page of keys, content: {application/json: {schema: {$ref: "#/components/schemas/web.scheduleKeyList"}}}}}
  /api/batches:
    get:
      summary: The batches with their progress and what they wait for, newest first
      parameters:
        - {name: batch, in: query, description: only the one with this id, schema: {type: integer}}
        - {name: parent, in: query, description: "only those that are nested in this batch, oldest first", schema: {type: integer}}
        - {name: open, in: query, description: "only those that have not ended, oldest first", schema: {type: boolean}}
        - {name: after, in: query, description: next of the previous page, schema: {type: integer}}
      responses: {"200": {description: At most 50 batches, content: {application/json: {schema: {$ref: "#/components/schemas/web.batchList"}}}}}
  /api/batch/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    get:
      summary: One batch with its nested batches, and its failed deliveries grouped by error
      description: To list, retry or dismiss those deliveries, pass "status:failed batch:ID" as q.
      responses: {"200": {description: The batch, content: {application/json: {schema: {$ref: "#/components/schemas/web.batchDetails"}}}}}
  /api/limits:
    get:
      summary: The limits in force, the declared ones, and those that operators have set
      parameters: [{$ref: "#/components/parameters/receiver"}]
      responses: {"200": {description: The limits, content: {application/json: {schema: {$ref: "#/components/schemas/web.limitList"}}}}}
  /api/sizing:
    get:
      summary: How long messages wait in each lane, compared with its queue lease
      responses: {"200": {description: The lanes, content: {application/json: {schema: {type: array, items: {$ref: "#/components/schemas/web.Lane"}}}}}}
  /api/sizing/{lane}:
    parameters: [{name: lane, in: path, required: true, schema: {type: string}}]
    get:
      summary: One lane, and what it would need in a scenario
      parameters:
        - {name: question, in: query, description: "the preset for the values that you leave out: today, growth, steady, burst (the default) or outage; the first two replay the history unless you describe another load", schema: {type: string}}
        - {name: wait, in: query, description: acceptable p99 wait in seconds; makes today the default question, schema: {type: number}}
        - {name: since, in: query, description: "the period to replay, such as 2d or a time; 7d by default", schema: {type: string}}
        - {$ref: "#/components/parameters/until"}
        - {name: backlog, in: query, description: deliveries that are already waiting, schema: {type: number}}
        - {name: workers, in: query, description: slots of all workers; 0 calculates them, schema: {type: number}}
        - {name: run, in: query, description: average run time in seconds, schema: {type: number}}
        - {name: within, in: query, description: deadline for clearing the backlog in seconds, schema: {type: number}}
        - {name: arrivals, in: query, description: new deliveries per second, schema: {type: number}}
        - {name: growth, in: query, description: multiplies the arrivals, schema: {type: number}}
        - {name: rate_limit, in: query, description: runs that may start per second, schema: {type: number}}
        - {name: outage, in: query, description: seconds in which nothing is delivered, schema: {type: number}}
        - {name: cv, in: query, description: standard deviation of the run time divided by its average, schema: {type: number}}
        - {name: p50, in: query, description: median run time in seconds; replaces run, schema: {type: number}}
        - {name: p99, in: query, description: p99 run time in seconds; replaces cv, schema: {type: number}}
        - {name: receiver_count, in: query, description: receivers of each worker, schema: {type: number}}
        - {name: processes, in: query, description: "a fixed number of workers that share the slots; by default, more slots mean more workers", schema: {type: number}}
        - {name: no_window, in: query, description: also show the lease without a window, schema: {type: boolean}}
      responses: {"200": {description: The lane, content: {application/json: {schema: {$ref: "#/components/schemas/web.Lane"}}}}}
  /api/retry:
    parameters:
      - {$ref: "#/components/parameters/q"}
      - {$ref: "#/components/parameters/ids"}
      - {$ref: "#/components/parameters/receiver"}
      - {$ref: "#/components/parameters/its_lane"}
      - {$ref: "#/components/parameters/cause"}
      - {$ref: "#/components/parameters/first"}
      - {$ref: "#/components/parameters/last"}
      - {$ref: "#/components/parameters/example"}
      - {$ref: "#/components/parameters/limit"}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/now"}
      - {$ref: "#/components/parameters/lost"}
      - {$ref: "#/components/parameters/all"}
      - {name: handled, in: query, description: also deliveries whose failure event has fired, schema: {type: boolean}}
      - {name: undo, in: query, description: "only what one cancel has cancelled, by the undo in its answer", schema: {type: string}}
      - {$ref: "#/components/parameters/early"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Send failed deliveries again
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/cancel:
    parameters:
      - {$ref: "#/components/parameters/q"}
      - {$ref: "#/components/parameters/ids"}
      - {$ref: "#/components/parameters/receiver"}
      - {$ref: "#/components/parameters/its_lane"}
      - {$ref: "#/components/parameters/cause"}
      - {$ref: "#/components/parameters/first"}
      - {$ref: "#/components/parameters/last"}
      - {$ref: "#/components/parameters/example"}
      - {$ref: "#/components/parameters/limit"}
      - {$ref: "#/components/parameters/running"}
      - {$ref: "#/components/parameters/all"}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Cancel pending and queued deliveries, or failed ones if q has status:failed
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/replay:
    parameters:
      - {$ref: "#/components/parameters/receivers"}
      - {$ref: "#/components/parameters/all_receivers"}
      - {$ref: "#/components/parameters/its_lane"}
      - {$ref: "#/components/parameters/events"}
      - {$ref: "#/components/parameters/event_name"}
      - {$ref: "#/components/parameters/since"}
      - {$ref: "#/components/parameters/until"}
      - {$ref: "#/components/parameters/new_targets"}
      - {$ref: "#/components/parameters/reopen"}
      - {$ref: "#/components/parameters/early"}
      - {$ref: "#/components/parameters/limit"}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Create the deliveries that receivers have missed, and with reopen send settled ones again
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/pause:
    parameters:
      - {$ref: "#/components/parameters/lane"}
      - {$ref: "#/components/parameters/receiver"}
      - {name: target, in: query, description: only this key of the receiver, schema: {type: string}}
      - {$ref: "#/components/parameters/for"}
      - {$ref: "#/components/parameters/replace"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Pause a lane, a receiver or a key
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/resume:
    parameters:
      - {$ref: "#/components/parameters/lane"}
      - {$ref: "#/components/parameters/receiver"}
      - {name: target, in: query, description: only this key of the receiver, schema: {type: string}}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Resume a lane, a receiver or a key
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/run_schedule:
    parameters:
      - {name: schedule, in: query, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Say what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Ask a relay to fire the event of a schedule once
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/pause_schedule:
    parameters:
      - {name: schedule, in: query, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/for"}
      - {$ref: "#/components/parameters/replace"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Say what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Skip the times of a schedule
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/resume_schedule:
    parameters:
      - {name: schedule, in: query, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Say what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: End the pause of a schedule
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/remove_schedule:
    parameters:
      - {name: schedule, in: query, required: true, schema: {type: string}}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Say what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Forget a schedule that no running relay declares
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/cancel_batch:
    parameters:
      - {name: batch, in: query, required: true, schema: {type: integer}}
      - {name: running, in: query, description: also interrupt running deliveries, schema: {type: boolean}}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Say what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Cancel a batch and its deliveries, so that its completion event never fires
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/limit:
    parameters:
      - {$ref: "#/components/parameters/receiver"}
      - {name: rate, in: query, description: "as in 20/s or 100/m; none lifts it", schema: {type: string}}
      - {name: burst, in: query, description: "runs of the rate that may start together; none is the default", schema: {type: string}}
      - {name: concurrency, in: query, description: "deliveries that may be queued or running; none lifts it", schema: {type: string}}
      - {name: per_key, in: query, description: "limit each key separately", schema: {type: boolean}}
      - {name: target, in: query, description: limit only this key, schema: {type: string}}
      - {name: reset, in: query, description: "delete what operators have set for the receiver, each key or the target", schema: {type: boolean}}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Say what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Change a limit of a receiver in all processes
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/dismiss:
    parameters:
      - {name: kind, in: query, required: true, description: of the problem, schema: {type: string, enum: [unmatched, removed, came_back]}}
      - {$ref: "#/components/parameters/receiver"}
      - {$ref: "#/components/parameters/event_name"}
      - {name: always, in: query, description: also ignore future events with that name, schema: {type: boolean}}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: End a problem about events that a receiver didn't get, without creating deliveries
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/retry_incoming:
    parameters:
      - {$ref: "#/components/parameters/rows"}
      - {$ref: "#/components/parameters/limit"}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Try failed incoming rows again now
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/delete_incoming:
    parameters:
      - {$ref: "#/components/parameters/rows"}
      - {$ref: "#/components/parameters/failed"}
      - {$ref: "#/components/parameters/limit"}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Delete incoming rows, which loses their events; needs id or failed
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
  /api/prune:
    parameters:
      - {$ref: "#/components/parameters/keep"}
      - {$ref: "#/components/parameters/older_than"}
      - {$ref: "#/components/parameters/limit"}
      - {$ref: "#/components/parameters/batch_size"}
      - {$ref: "#/components/parameters/set"}
      - {$ref: "#/components/parameters/reason"}
      - {$ref: "#/components/parameters/dry_run"}
      - {$ref: "#/components/parameters/token"}
    get:
      summary: Count what this would change
      responses: {"200": {description: Nothing has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}
    post:
      summary: Delete old events
      responses: {"200": {description: What has changed, content: {application/json: {schema: {$ref: "#/components/schemas/web.Change"}}}}}

components:
  securitySchemes:
    login: {type: http, scheme: basic}
  parameters:
    range: {name: range, in: query, description: of the chart, schema: {enum: [hour, day, week], default: hour}}
    id: {name: id, in: path, required: true, schema: {type: integer}}
    q: {name: q, in: query, description: "as in the search of the pages: status:failed receiver:mail.receipt since:2h until:1h", schema: {type: string}}
    ids: {name: id, in: query, description: deliveries, schema: {type: array, items: {type: integer}}}
    rows: {name: id, in: query, description: incoming rows, schema: {type: array, items: {type: integer}}}
    failed: {name: failed, in: query, description: only rows that cannot be fired, schema: {type: boolean}}
    payload: {name: payload, in: query, description: "1 adds the payload, or its start in a list, which needs its permission", schema: {type: string}}
    reason: {name: reason, in: query, description: why; other operators see it, schema: {type: string}}
    receiver: {name: receiver, in: query, schema: {type: string}}
    lane: {name: lane, in: query, schema: {type: string}}
    for: {name: for, in: query, description: "how long, as in 30m; without it, until it is resumed", schema: {type: string}}
    keep: {name: keep, in: query, description: "the age of what stays, as in 90d; defaults to the Keep of the store, or 30d", schema: {type: string}}
    older_than: {name: older_than, in: query, description: another name of keep, schema: {type: string}}
    its_lane: {name: lane, in: query, description: must be the lane of the receiver, schema: {type: string}}
    cause: {name: cause, in: query, description: only failed deliveries with this error of /api/errors, schema: {type: string}}
    limit: {name: limit, in: query, description: "at most this many, oldest first", schema: {type: integer, minimum: 1}}
    dry_run: {name: dry_run, in: query, description: "a POST only counts, as a GET does", schema: {type: boolean}}
    set: {name: set, in: query, description: "from the dry run with the same parameters; send a long one in the body", schema: {type: string}}
    token: {name: token, in: query, description: "from the dry run; a POST that repeats it changes nothing, and gets the first one's answer, or 409 if that isn't known or was for other parameters", schema: {type: string}}
    first: {name: first, in: query, description: "with cause: its first", schema: {type: string}}
    last: {name: last, in: query, description: "with cause: its last", schema: {type: string}}
    example: {name: example, in: query, description: "with cause: its delivery_id, which identifies a cause with hidden parts", schema: {type: integer}}
    all: {name: all, in: query, description: "allows a selection by status alone, or of all succeeded or cancelled deliveries, without a set", schema: {type: boolean}}
    replace: {name: replace, in: query, description: "replace an earlier pause, even if it would last longer", schema: {type: boolean}}
    now: {name: now, in: query, description: "also deliveries that wait for their next attempt", schema: {type: boolean}}
    lost: {name: lost, in: query, description: "only the runs of workers that have stopped their heartbeats", schema: {type: boolean}}
    running: {name: running, in: query, description: "also interrupt running deliveries", schema: {type: boolean}}
    early: {name: early, in: query, description: "scheduled deliveries run before they are due", schema: {type: boolean}}
    receivers: {name: receiver, in: query, description: "one or more", schema: {type: array, items: {type: string}}}
    all_receivers: {name: all_receivers, in: query, description: "in place of receiver; the default with event", schema: {type: boolean}}
    events: {name: event, in: query, description: "ids of events", schema: {type: array, items: {type: integer}}}
    event_name: {name: event_name, in: query, description: "only events with this name", schema: {type: string}}
    since: {name: since, in: query, description: "only events since 2d, 06:33 or a date", schema: {type: string}}
    until: {name: until, in: query, description: "the end of that period, which it includes", schema: {type: string}}
    new_targets: {name: new_targets, in: query, description: "also targets that were added after the event", schema: {type: boolean}}
    reopen: {name: reopen, in: query, description: "also send settled deliveries again; needs event, event_name or since", schema: {type: boolean}}
    batch_size: {name: batch_size, in: query, description: "rows in each transaction", schema: {type: integer, minimum: 1}}
  # The rest comes from the Go types: go test ./web -run OpenAPI -update
  schemas:
      advice.Basis:
          type: object
          required: [arrivals_per_second, backlog, confidence, cv, drain_per_second, samples]
          properties:
              arrivals_per_second:
                  type: number
              backlog:
                  type: integer
              confidence:
                  type: number
              cv:
                  type: number
              drain_per_second:
                  type: number
              run_seconds:
                  description: the average; missing if only the rate is known
                  type: number
              samples:
                  description: the runs that Drain was measured from, or 0
                  type: integer
              slots:
                  description: missing if only the rate is known
                  type: integer
      advice.Lane:
          type: object
          required: [arrivals_per_second, busy_seconds, drain_is_lower_bound, due, lane, oldest_queue_wait_seconds, queue_wait_p50_seconds, queue_wait_p99_seconds, queued, quiet_seconds, run_p99_seconds, runs]
          properties:
              arrivals_per_second:
                  description: the steady rate, even if LowerBound is true
                  type: number
              at_limit:
                  description: the lane has no other backlog, so more workers do not help
                  type: boolean
              busy_seconds:
                  description: in which work was waiting for a slot
                  type: number
              drain_is_lower_bound:
                  description: LowerBound is true if the queue was often empty, or if workers settled only what arrived. Then they may settle more rows than Load.Drain.
                  type: boolean
              due:
                  type: integer
              lane:
                  type: string
              limits:
                  description: a line for each receiver with deliveries that wait for order or limits
                  type: string
              no_window:
                  description: a running relay has no window
                  type: boolean
              oldest_queue_wait_seconds:
                  description: of the oldest message in the queue
                  type: number
              queue_wait_p50_seconds:
                  type: number
              queue_wait_p99_seconds:
                  type: number
              queued:
                  type: integer
              quiet_seconds:
                  description: since the last start or end of a run, if rows wait
                  type: number
              run_p99_seconds:
                  type: number
              runs:
                  type: integer
      advice.Period:
          type: object
          required: [from, to]
          properties:
              from:
                  type: string
                  format: date-time
              to:
                  type: string
                  format: date-time
      advice.Receiver:
          type: object
          required: [longest_run_seconds, receiver, runs]
          properties:
              declared_lease_seconds:
                  description: if this program declares the receiver
                  type: number
              lease_seconds:
                  description: to use; the same as Declared unless that is too short
                  type: number
              longest_run_seconds:
                  type: number
              receiver:
                  type: string
              runs:
                  type: integer
              timeout_seconds:
                  type: number
      advice.Replay:
          type: object
          required: [arrivals_per_second, deliveries, expired, growth, limit_wait_seconds, long_wait_seconds, retries, sampled, slots, usual_wait_seconds, wait_goal_seconds, waiting, worst_wait_seconds]
          properties:
              arrivals_per_second:
                  type: number
              deliveries:
                  description: including the waiting and the expired ones
                  type: integer
              expired:
                  type: integer
              growth:
                  type: number
              limit_wait_seconds:
                  description: the long wait for order and limits alone
                  type: number
              long_wait_seconds:
                  type: number
              periods:
                  description: missing if a file has no dates
                  type: array
                  items:
                      $ref: '#/components/schemas/advice.Period'
              retries:
                  description: including the runs after a deferral
                  type: integer
              sampled:
                  description: only the busiest periods were read
                  type: boolean
              slots:
                  description: 'that the following waits are for: the given, the running or the needed ones'
                  type: integer
              slots_needed:
                  description: missing if no number of workers meets the goal
                  type: integer
              slots_per_worker:
                  description: the size of those workers
                  type: integer
              today:
                  $ref: '#/components/schemas/advice.Today'
                  description: missing for a file
              useful_slots:
                  description: in that case, the slots that add no more than the goal
                  type: integer
              usual_wait_seconds:
                  type: number
              wait_goal_seconds:
                  type: number
              waiting:
                  type: integer
              workers_needed:
                  description: of today's size; missing if no number meets the goal
                  type: integer
              worst_at:
                  type: string
                  format: date-time
              worst_wait_seconds:
                  type: number
      advice.Report:
          type: object
          required: [at_low_drain, collapse_from_rows, converges, end_seconds, finish_seconds, judged_lease_seconds, latest_end_seconds, lease_seconds, long_wait_seconds, low_drain_per_second, max_backlog, min_lease_seconds, stale_messages, usual_wait_seconds, wait_seconds, workers_needed, writes_per_row]
          properties:
              at_low_drain:
                  $ref: '#/components/schemas/sizing.Prediction'
              collapse_from_rows:
                  description: CollapseFrom is the smallest backlog that never ends, or 0.
                  type: integer
              converges:
                  description: Converges is false if the backlog never ends. Then every message is stale when a worker receives it, and each expired lease adds another message.
                  type: boolean
              doubt:
                  description: why the answer may be wrong, in words that can change
                  type: string
              end_seconds:
                  description: when the backlog is usually settled
                  type: number
              finish_seconds:
                  description: 0 if never
                  type: number
              free_slots:
                  description: that workers keep for their other receivers
                  type: integer
              judged_lease_seconds:
                  description: the fields below are for this lease
                  type: number
              latest_end_seconds:
                  description: the same at the confidence
                  type: number
              lease_seconds:
                  description: 'the recommended one: Wait, rounded up'
                  type: number
              live:
                  $ref: '#/components/schemas/advice.Lane'
              load:
                  $ref: '#/components/schemas/advice.Basis'
                  description: Basis is the Answer's Load for scripts. It is missing for a file, which has no averages.
              long_wait_seconds:
                  description: the same at the confidence, or behind the whole backlog
                  type: number
              low_drain_per_second:
                  description: the drain that advised slots and leases rely on
                  type: number
              max_backlog:
                  description: the largest one that fits the lease, at the confidence
                  type: integer
              min_lease_seconds:
                  description: 'the rule of thumb: backlog ÷ drain'
                  type: number
              rate_needed_per_second:
                  description: RateNeeded is set if the given rate is too low. Then the needed slots are for this rate.
                  type: number
              receivers:
                  type: array
                  items:
                      $ref: '#/components/schemas/advice.Receiver'
              replay:
                  $ref: '#/components/schemas/advice.Replay'
                  description: with a goal for the wait, the needed slots and the waits come from it
              saturated:
                  description: arrivals leave less than a tenth of the slots free
                  type: boolean
              slots_needed:
                  description: Slots are needed to meet those goals, or else for the arrivals. They are missing if no number is enough.
                  type: integer
              spread:
                  $ref: '#/components/schemas/advice.Spread'
                  description: if the run time was given as percentiles
              stale_messages:
                  description: StaleMessages is the approximate number of stale messages. If Converges is false, it counts those until the calculation stopped.
                  type: integer
              table:
                  type: array
                  items:
                      $ref: '#/components/schemas/advice.Row'
              useful_slots:
                  description: more do not help under the rate limit
                  type: integer
              usual_slots:
                  description: to end within that time in half of all cases
                  type: integer
              usual_wait_seconds:
                  description: the median wait of an arrival, until the backlog is gone
                  type: number
              verdict:
                  description: 'of the given lease: as a measured lane runs, or else without a window'
                  type: string
              wait_goal_seconds:
                  type: number
              wait_seconds:
                  description: of the last row, at the confidence
                  type: number
              within_seconds:
                  type: number
              workers_needed:
                  description: to start the backlog within the lease; 0 if unknown or impossible
                  type: integer
              writes_per_row:
                  description: claim, take and ack, and a claim for each stale message
                  type: number
      advice.Row:
          type: object
          required: [collapse_from_rows, converges, finish_seconds, holds_rows, lease_seconds, stale_messages]
          properties:
              collapse_from_rows:
                  description: CollapseFrom is the smallest backlog that never ends, or 0.
                  type: integer
              converges:
                  description: Converges is false if the backlog never ends. Then every message is stale when a worker receives it, and each expired lease adds another message.
                  type: boolean
              finish_seconds:
                  description: 0 if never
                  type: number
              holds_rows:
                  description: rows that start within the lease
                  type: integer
              lease_seconds:
                  type: number
              note:
                  type: string
              stale_messages:
                  description: StaleMessages is the approximate number of stale messages. If Converges is false, it counts those until the calculation stopped.
                  type: integer
      advice.Spread:
          type: object
          required: [run_seconds]
          properties:
              run_seconds:
                  description: the average
                  type: number
              slots_needed:
                  description: as advised with that average
                  type: integer
      advice.Today:
          type: object
          required: [disagrees, measured_wait_seconds, replayed_wait_seconds, slots]
          properties:
              disagrees:
                  description: so don't rely on the needed slots
                  type: boolean
              measured_wait_seconds:
                  type: number
              replayed_wait_seconds:
                  type: number
              since:
                  description: set if only the time since the newest worker started was compared
                  type: string
                  format: date-time
              slots:
                  description: if it is 0, there is nothing to compare
                  type: integer
      backend.Depth:
          type: object
          required: [oldest, ready, running]
          properties:
              oldest:
                  anyOf:
                      - type: integer
                      - type: "null"
                  description: wait of the next message
              ready:
                  anyOf:
                      - type: integer
                      - type: "null"
                  description: messages that wait
              running:
                  anyOf:
                      - type: integer
                      - type: "null"
                  description: messages that workers hold
      ops.Action:
          type: object
          required: [action, at, by, event_id]
          properties:
              action:
                  type: string
              at:
                  type: string
                  format: date-time
              by:
                  type: string
              deliveries:
                  type: integer
              early:
                  type: boolean
              event_id:
                  type: integer
              events:
                  type: integer
              failed:
                  description: those of the pruned events that had a failed delivery
                  type: integer
              filter:
                  type: object
                  additionalProperties: {}
              handled:
                  type: boolean
              lost:
                  type: boolean
              payloads:
                  description: that a prune has deleted from other events
                  type: integer
              reason:
                  type: string
              reopened:
                  description: of the deliveries
                  type: integer
              running:
                  type: boolean
              undo:
                  description: the id of a cancel that can be undone
                  type: string
      ops.Batch:
          type: object
          required: [cancelled, created_at, failed, id, members, name, owed, state, succeeded, text, then, wait_for_failed]
          properties:
              cancelled:
                  type: integer
              cancelled_nested:
                  description: 'CancelledNested is the part of Cancelled that doesn''t stand for deliveries: each cancelled nested batch counts as one.'
                  type: integer
              created_at:
                  type: string
                  format: date-time
              ended_at:
                  type: string
                  format: date-time
              failed:
                  type: integer
              fired_id:
                  description: the completion event
                  type: integer
              fix:
                  description: the command that helps
                  type: string
              id:
                  type: integer
              members:
                  description: events
                  type: integer
              name:
                  type: string
              open_nested:
                  description: how many of the batches that are nested in this one are open
                  type: integer
              owed:
                  description: These four count the deliveries of the members. They do not change after the end.
                  type: integer
              parent:
                  description: the batch that this one is nested in
                  type: integer
              receivers:
                  description: Receivers lists the receivers whose deliveries count, separated by commas. It is empty if all of them do.
                  type: string
              state:
                  description: State is open, ended, cancelling or cancelled. A batch is cancelling until its running deliveries have finished.
                  type: string
              succeeded:
                  type: integer
              text:
                  description: what it waits for, or how it has ended
                  type: string
              then:
                  description: the name of the completion event
                  type: string
              wait_for_failed:
                  type: boolean
              waits_for:
                  description: one of the deliveries that keep the batch open
                  type: integer
      ops.BlockedKey:
          type: object
          required: [behind, delivery_id, since, target]
          properties:
              behind:
                  description: deliveries
                  type: integer
              delivery_id:
                  type: integer
              since:
                  type: string
                  format: date-time
              target:
                  type: string
      ops.BusyKey:
          type: object
          required: [first_due, owed, running, target]
          properties:
              first_due:
                  type: string
                  format: date-time
              owed:
                  type: integer
              reason:
                  description: Reason is why its deliveries wait, with the words of Waits.Keys. It is empty if that is unknown.
                  type: string
              running:
                  type: integer
              target:
                  type: string
      ops.Cause:
          type: object
          required: [attempts, delivery_id, error, failed, first, last, receiver]
          properties:
              attempts:
                  type: integer
              delivery_id:
                  description: the newest of them
                  type: integer
              error:
                  type: string
              failed:
                  description: deliveries that it ended
                  type: integer
              first:
                  type: string
                  format: date-time
              last:
                  type: string
                  format: date-time
              pause:
                  $ref: '#/components/schemas/store.Pause'
                  description: of the receiver or its lane
              receiver:
                  type: string
              types:
                  description: Types are those of an Outbox's tasks or messages that have had this error, sorted by name. They come from a sample, so a rare one can be missing among messages, or among tasks with the same key.
                  type: array
                  items:
                      type: string
              worker:
                  description: Worker is set if nearly all of the receiver's recent failures are that worker's, while other workers succeeded.
                  type: string
      ops.Database:
          type: object
          required: [bytes, bytes_per_day]
          properties:
              bytes:
                  description: size of the tables
                  type: integer
              bytes_per_day:
                  description: as in the last hour
                  type: integer
              held_by:
                  description: HeldBy is empty for a session. Otherwise it is "prepared" for a prepared transaction, "replica" for the feedback of a replica, or "slot" for an unused replication slot. Transaction is then its name. In MySQL, it is "xa" for a prepared transaction without a connection.
                  type: string
              missing_standby:
                  description: MissingStandby is PostgreSQL's setting synchronous_standby_names, if commits wait for a standby that does not answer.
                  type: string
              oldest_transaction:
                  description: OldestTransaction is when the oldest open transaction began, if it slows down claims, and Transaction is who has it. Zero if there is none.
                  type: string
                  format: date-time
              read_only:
                  type: boolean
              row_security:
                  description: RowSecurity names the tables and roles for which row-level security can hide rows.
                  type: string
              standby:
                  description: Standby reports that the server is a standby. ReadOnly reports that default_transaction_read_only is on for the server or the database, and not only for a role or a session. In MySQL, Standby is a replica with read_only, and ReadOnly is any other server with that setting.
                  type: boolean
              transaction:
                  type: string
      ops.DeliveryDetails:
          type: object
          required: [attempts, due_at, event, event_id, event_recorded_at, history, id, max_attempts, receiver, status, text]
          properties:
              answer:
                  description: of a settled delivery
                  type: string
              asynq_queue:
                  description: Package ops sets these three for a task of an Asynq Outbox.
                  type: string
              attempts:
                  type: integer
              available_at:
                  description: the next attempt of a pending one
                  type: string
                  format: date-time
              batch:
                  description: Batch is set by package ops to the batch that the delivery counts for, or to the newest of several.
                  type: integer
              blocked_by:
                  description: BlockedBy is the failed delivery that blocks its ordered key. It can be this one.
                  type: integer
              claimed_by:
                  type: string
              done:
                  description: by operators, oldest first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Done'
              due_at:
                  type: string
                  format: date-time
              event:
                  type: string
              event_id:
                  type: integer
              event_recorded_at:
                  type: string
                  format: date-time
              exchange:
                  description: Package ops sets these four for a message of a RabbitMQ Outbox. The default exchange is empty.
                  type: string
              failure_event:
                  description: FailureEvent is set by package ops for a failed or cancelled delivery. It names the failure event that has already fired for it, whose effects a retry won't undo.
                  type: string
              fix:
                  description: the command that helps
                  type: string
              history:
                  description: ended attempts, oldest first
                  type: array
                  items:
                      $ref: '#/components/schemas/store.Attempt'
              id:
                  type: integer
              key_pause:
                  $ref: '#/components/schemas/ops.KeyPause'
                  description: KeyPause is set while the key of a pending or failed delivery is paused.
              last_error:
                  type: string
              lease_ends_at:
                  description: of a queued or running one
                  type: string
                  format: date-time
              lost_runs:
                  description: ended without an outcome, since it was fired or retried
                  type: integer
              max_attempts:
                  type: integer
              message_id:
                  type: string
              message_type:
                  type: string
              pause:
                  $ref: '#/components/schemas/store.Pause'
                  description: of its receiver or lane
              payload: {}
              payload_start:
                  description: PayloadStart has up to 200 characters of the payload. Only lists of the dashboard and of the command set it. It ends with … if the payload is longer. It is only … if the list has left out a large payload.
                  type: string
              receiver:
                  type: string
              replaced_by:
                  description: 'ReplacedBy is the delivery of a newer event for which this one was cancelled: see waybill.Flow.Latest.'
                  type: integer
              routing_key:
                  type: string
              settled_at:
                  type: string
                  format: date-time
              status:
                  type: string
              taken_at:
                  description: when the run began, or the last one of a settled delivery
                  type: string
                  format: date-time
              target:
                  type: string
              task_id:
                  type: string
              task_type:
                  type: string
              text:
                  description: one sentence, for a ticket
                  type: string
              unplanned:
                  description: Unplanned is set by package ops for an event that waits for a subscriber's relay. That relay replaces the row by the deliveries.
                  type: boolean
      ops.Done:
          type: object
          required: [action, at]
          properties:
              action:
                  description: retry or cancel
                  type: string
              at:
                  type: string
                  format: date-time
              by:
                  description: empty if the record is deleted
                  type: string
              reason:
                  type: string
      ops.EventDetails:
          type: object
          required: [correlation_id, deliveries, effects, id, name, occurred_at, payload_bytes, recorded_at, uid, version]
          properties:
              cause:
                  $ref: '#/components/schemas/ops.EventName'
                  description: the event whose receiver fired this one
              correlation_id:
                  type: string
              deliveries:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.DeliveryDetails'
              effects:
                  description: the events that its receivers fired
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.EventName'
              headers:
                  type: object
                  additionalProperties:
                      type: string
              id:
                  type: integer
              name:
                  type: string
              occurred_at:
                  type: string
                  format: date-time
              payload:
                  description: only if it was asked for
              payload_bytes:
                  description: 0 if the payload is deleted
                  type: integer
              recorded_at:
                  type: string
                  format: date-time
              uid:
                  type: string
              version:
                  type: integer
      ops.EventName:
          type: object
          required: [id, name]
          properties:
              id:
                  type: integer
              name:
                  type: string
      ops.Flow:
          type: object
          properties:
              keyed:
                  description: its deliveries have keys
                  type: boolean
              latest:
                  type: boolean
              limit:
                  $ref: '#/components/schemas/ops.Limit'
              ordered:
                  type: boolean
              per_key:
                  $ref: '#/components/schemas/ops.Limit'
              shared_rate:
                  description: the name under which it shares its rates with other receivers
                  type: string
              skip_failed:
                  type: boolean
      ops.History:
          type: object
          required: [arrived_in_gaps, periods, step_seconds, total]
          properties:
              arrived_in_gaps:
                  description: ArrivedInGaps are the deliveries that arrived in minutes in which no relay counted the backlog.
                  type: integer
              periods:
                  description: oldest first, without the current minute
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Period'
              step_seconds:
                  description: the length of a period
                  type: number
              total:
                  $ref: '#/components/schemas/ops.Traffic'
                  description: Total is the sum of the periods, the current minute and ArrivedInGaps.
      ops.Inbox:
          type: object
          required: [activity, process, queue, service, since]
          properties:
              activity:
                  description: reading, standby or failing
                  type: string
              error:
                  description: why it is failing, why its standby doesn't end, or why it can't keep the order
                  type: string
              process:
                  type: string
              queue:
                  type: string
              service:
                  type: string
              since:
                  type: string
                  format: date-time
              stuck_error:
                  type: string
              stuck_event:
                  description: StuckEvent has a message that keeps failing, and that later ones would have to wait for.
                  type: integer
      ops.Incoming:
          type: object
          required: [failed, waiting]
          properties:
              error:
                  description: of the oldest failed row
                  type: string
              failed:
                  description: rows that cannot be fired
                  type: integer
              failed_since:
                  type: string
                  format: date-time
              waiting:
                  description: rows without an error
                  type: integer
              waiting_since:
                  type: string
                  format: date-time
      ops.IncomingRow:
          type: object
          required: [id, inserted_at, name]
          properties:
              due_at:
                  description: when its deliveries are due
                  type: string
                  format: date-time
              error:
                  description: why it cannot be fired
                  type: string
              id:
                  type: integer
              inserted_at:
                  type: string
                  format: date-time
              name:
                  description: of the event
                  type: string
              payload:
                  description: the first 2,000 bytes, and only if they were asked for
                  type: string
              retry_at:
                  description: of a row with an error
                  type: string
                  format: date-time
      ops.KeyPause:
          type: object
          required: [by, fix, reason, receiver, since, target, text]
          properties:
              by:
                  type: string
              fix:
                  description: the command that ends it
                  type: string
              reason:
                  type: string
              receiver:
                  type: string
              since:
                  type: string
                  format: date-time
              target:
                  description: the key
                  type: string
              text:
                  description: all this as one sentence
                  type: string
              until:
                  description: 'zero: until it is resumed'
                  type: string
                  format: date-time
              waiting:
                  description: deliveries; only the status counts them
                  type: integer
      ops.Lane:
          type: object
          required: [lane, owed, pause, queue, queue_lease_seconds, receivers, relays, workers]
          properties:
              asynq_queue:
                  description: of an Asynq Outbox
                  type: string
              lane:
                  type: string
              owed:
                  description: deliveries that are not settled
                  type: integer
              pause:
                  anyOf:
                      - $ref: '#/components/schemas/store.Pause'
                      - type: "null"
              queue:
                  anyOf:
                      - $ref: '#/components/schemas/backend.Depth'
                      - type: "null"
                  description: null if the queue was not asked
              queue_error:
                  type: string
              queue_lease_seconds:
                  description: 0 if no relay runs, and this program does not declare the lane
                  type: number
              receivers:
                  type: array
                  items:
                      type: string
              relays:
                  description: running relays
                  type: integer
              workers:
                  description: running workers
                  type: integer
      ops.Limit:
          type: object
          properties:
              burst:
                  description: defaults to a tenth of a second of the rate, and at least 1
                  type: integer
              concurrency:
                  type: integer
              rate_per_second:
                  type: number
      ops.LimitState:
          type: object
          required: [declared, in_force, receiver, scope, set]
          properties:
              by:
                  type: string
              declared:
                  $ref: '#/components/schemas/ops.Limit'
              in_force:
                  $ref: '#/components/schemas/ops.Limit'
              ordered:
                  description: a key runs one delivery at a time
                  type: boolean
              pause:
                  $ref: '#/components/schemas/ops.KeyPause'
                  description: of the key
              receiver:
                  type: string
              scope:
                  description: receiver, each_key or key
                  type: string
              set:
                  anyOf:
                      - $ref: '#/components/schemas/ops.LimitValues'
                      - type: "null"
                  description: null unless an operator has replaced declared values
              since:
                  type: string
                  format: date-time
              target:
                  description: the key
                  type: string
              warning:
                  description: Warning is set for the scope receiver if relays do not apply what this program declares, or if a shared rate doesn't work.
                  type: string
      ops.LimitValues:
          type: object
          properties:
              burst:
                  type: integer
              concurrency:
                  type: integer
              rate_per_second:
                  type: number
      ops.Minute:
          type: object
          required: [at, done, errors, failed, in, owed]
          properties:
              at:
                  type: string
                  format: date-time
              done:
                  description: deliveries that succeeded
                  type: integer
              errors:
                  description: failed attempts
                  type: integer
              failed:
                  description: deliveries that failed for good
                  type: integer
              in:
                  description: deliveries that arrived
                  type: integer
              owed:
                  type: integer
              unknown:
                  description: Unknown reports that the minute has no figures, as when no relay ran.
                  type: boolean
      ops.NestedFailure:
          type: object
          required: [batch, failed]
          properties:
              batch:
                  type: integer
              failed:
                  type: integer
      ops.Period:
          type: object
          required: [arrived, at, backlog, cancelled, counted_minutes, expired, failed, failed_attempts, minutes, succeeded]
          properties:
              arrived:
                  description: Arrived includes the deliveries that an operator has retried.
                  type: integer
              at:
                  description: its beginning
                  type: string
                  format: date-time
              backlog:
                  description: the highest count of owed deliveries
                  type: integer
              cancelled:
                  description: or replaced, but not expired
                  type: integer
              counted_minutes:
                  description: Counted is in how many of its minutes a relay counted the backlog. With 0, Arrived and Backlog are unknown.
                  type: integer
              expired:
                  type: integer
              failed:
                  description: for good
                  type: integer
              failed_attempts:
                  description: with those that failed for good
                  type: integer
              minutes:
                  description: Minutes is how many of its minutes have figures. With 0, the outcomes are unknown.
                  type: integer
              succeeded:
                  type: integer
      ops.Problem:
          type: object
          required: [deliveries, fix, kind, text]
          properties:
              batch:
                  description: the one that is blocked
                  type: integer
              deliveries:
                  description: how many wait or failed because of it
                  type: integer
              delivery_id:
                  description: the one that holds up a single key or route
                  type: integer
              event:
                  description: the name that no receiver matches
                  type: string
              fix:
                  description: the command that helps
                  type: string
              kind:
                  type: string
              lane:
                  description: empty if it concerns several
                  type: string
              receiver:
                  description: empty if it concerns several
                  type: string
              since:
                  type: string
                  format: date-time
              target:
                  description: the key that is paused
                  type: string
              text:
                  description: what is wrong, in up to three lines
                  type: string
              unavailable:
                  description: Unavailable reports that the receiver returns waybill.Unavailable, so its deliveries will continue by themselves.
                  type: boolean
      ops.Process:
          type: object
          required: [digest, id, kind, lanes, receivers, running, seen_at, slots, started_at, version]
          properties:
              differs:
                  description: Differs says how its receivers differ from those of most running processes of its service.
                  type: string
              digest:
                  description: of the declared receivers and their options
                  type: string
              id:
                  description: as rows show it in claimed_by
                  type: string
              kind:
                  description: relay or worker
                  type: string
              lanes:
                  type: array
                  items:
                      type: string
              lost:
                  description: its heartbeats ended without a stop
                  type: boolean
              queue:
                  $ref: '#/components/schemas/store.QueueState'
                  description: of a relay
              quick_recovery:
                  description: QuickRecovery reports that a kill of this process would be noticed within seconds. Otherwise its runs would wait for their leases, as they do behind a proxy.
                  type: boolean
              receivers:
                  description: what it declares
                  type: array
                  items:
                      type: string
              running:
                  type: integer
              seen_at:
                  type: string
                  format: date-time
              slots:
                  type: integer
              started_at:
                  type: string
                  format: date-time
              version:
                  description: of the program, from its build information
                  type: string
      ops.Receiver:
          type: object
          required: [cancelled_last_hour, declared, done_in_seconds, done_per_minute, expired_last_hour, failed, in_per_minute, lane, name, owed, pause, ready, receiver, retrying, running, scheduled, state, waiting]
          properties:
              asynq_queue:
                  description: AsynqQueue is set for a queue of an Asynq Outbox. TaskTypes has its owed and failed tasks, sorted by type.
                  type: string
              cancelled_last_hour:
                  type: integer
              declared:
                  description: Declared reports whether this program or a running process declares the receiver. Deliveries of other receivers stay pending.
                  type: boolean
              done_in_seconds:
                  description: DoneIn is when nothing will wait at these rates, and each retry has had its next attempt. It is 0 if that is unknown.
                  type: number
              done_per_minute:
                  description: successful deliveries
                  type: number
              estimated:
                  description: Estimated reports that the backlog is too large to count. Then the numbers of waiting, scheduled and retrying deliveries are estimates, and TaskTypes can lack rare types.
                  type: boolean
              expired_last_hour:
                  description: These count the deliveries that ended that way in the last hour. Cancelled ones include replaced ones, and can take a minute to appear.
                  type: integer
              failed:
                  type: integer
              flow:
                  $ref: '#/components/schemas/ops.Flow'
                  description: the order and the limits in force
              hanging:
                  description: abandoned runs that keep a slot; not in Running
                  type: integer
              in_per_minute:
                  anyOf:
                      - type: number
                      - type: "null"
                  description: InPerMinute is null until relays have counted the deliveries twice.
              lane:
                  description: empty if it is unknown
                  type: string
              last_error:
                  type: string
              lost_runs:
                  description: 'of those that run: their worker has stopped its heartbeats'
                  type: integer
              name:
                  description: for people, as in "queue bulk" for a queue of an Asynq Outbox
                  type: string
              oldest:
                  description: Oldest is when the oldest owed delivery was due for the first time, before its attempts.
                  type: string
                  format: date-time
              owed:
                  description: 'unfinished: waiting, scheduled, running or retrying'
                  type: integer
              pause:
                  anyOf:
                      - $ref: '#/components/schemas/store.Pause'
                      - type: "null"
                  description: null unless the receiver itself is paused
              ready:
                  description: due for a run, and not paused, blocked or beyond a limit
                  type: integer
              receiver:
                  type: string
              renamed_to:
                  description: RenamedTo is the current key, if deliveries with this former key are still owed or have failed.
                  type: string
              retrying:
                  description: for another attempt
                  type: integer
              running:
                  type: integer
              scheduled:
                  description: for a later time, without a failed attempt
                  type: integer
              state:
                  description: 'State is why there is no DoneIn: grows, down, paused, blocked or the kind of a problem. It is empty if the receiver works.'
                  type: string
              subscribed:
                  description: it also gets the events of programs that do not declare it
                  type: boolean
              task_types:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.TaskType'
              unplanned:
                  description: 'of those that wait: events that the subscriber''s relay has not planned'
                  type: integer
              waiting:
                  description: for their first run, with those in the queue
                  type: integer
              waits:
                  $ref: '#/components/schemas/ops.Waits'
                  description: only with keys or limits
      ops.ReceiverSlots:
          type: object
          required: [receiver, running, waiting]
          properties:
              estimated:
                  description: Waiting, because the backlog is too large to count
                  type: boolean
              limited:
                  description: 'Limited says why deliveries wait for no slot: for order, a limit or a failed delivery.'
                  type: string
              pause:
                  $ref: '#/components/schemas/store.Pause'
                  description: Pause is why they wait for no slot. Paused receivers are in the list only if they hold one.
              receiver:
                  type: string
              running:
                  type: integer
              running_since:
                  description: its longest run
                  type: string
                  format: date-time
              waiting:
                  description: due deliveries
                  type: integer
              waiting_since:
                  type: string
                  format: date-time
      ops.Run:
          type: object
          required: [attempts, due_at, event, event_id, id, max_attempts, receiver, status]
          properties:
              answer:
                  description: of a settled delivery
                  type: string
              asynq_queue:
                  description: Package ops sets these three for a task of an Asynq Outbox.
                  type: string
              attempts:
                  type: integer
              available_at:
                  description: the next attempt of a pending one
                  type: string
                  format: date-time
              batch:
                  description: Batch is set by package ops to the batch that the delivery counts for, or to the newest of several.
                  type: integer
              claimed_by:
                  type: string
              due_at:
                  type: string
                  format: date-time
              event:
                  type: string
              event_id:
                  type: integer
              exchange:
                  description: Package ops sets these four for a message of a RabbitMQ Outbox. The default exchange is empty.
                  type: string
              failure_event:
                  description: FailureEvent is set by package ops for a failed or cancelled delivery. It names the failure event that has already fired for it, whose effects a retry won't undo.
                  type: string
              id:
                  type: integer
              last_error:
                  type: string
              lease_ends_at:
                  description: of a queued or running one
                  type: string
                  format: date-time
              lost:
                  description: Lost means that the worker has ended, so the run holds no slot. The delivery runs again after its lease.
                  type: boolean
              lost_runs:
                  description: ended without an outcome, since it was fired or retried
                  type: integer
              max_attempts:
                  type: integer
              message_id:
                  type: string
              message_type:
                  type: string
              payload_start:
                  description: PayloadStart has up to 200 characters of the payload. Only lists of the dashboard and of the command set it. It ends with … if the payload is longer. It is only … if the list has left out a large payload.
                  type: string
              receiver:
                  type: string
              routing_key:
                  type: string
              settled_at:
                  type: string
                  format: date-time
              status:
                  type: string
              taken_at:
                  description: when the run began, or the last one of a settled delivery
                  type: string
                  format: date-time
              target:
                  type: string
              task_id:
                  type: string
              task_type:
                  type: string
              unplanned:
                  description: Unplanned is set by package ops for an event that waits for a subscriber's relay. That relay replaces the row by the deliveries.
                  type: boolean
      ops.RunTimes:
          type: object
          required: [periods, sampled, total]
          properties:
              periods:
                  description: the same as in the History
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Timing'
              sampled:
                  description: the history is too large to read, so only some of the runs are included
                  type: boolean
              total:
                  $ref: '#/components/schemas/ops.Timing'
      ops.Schedule:
          type: object
          required: [declared, name, relays, spec, state]
          properties:
              declared:
                  description: by this program or by a running relay
                  type: boolean
              error:
                  description: why one of them fails to
                  type: string
              event:
                  description: Event is the name of the event that it has fired last, or TaskType the type of its Asynq task. Only a running relay knows them.
                  type: string
              keys:
                  $ref: '#/components/schemas/ops.ScheduleKeys'
                  description: Keys is set for a schedule from waybill.EveryKey. That doesn't have a Spec, and Next is the first of all keys. Last is the latest among its first 10,000 keys, and a status leaves it out.
              last:
                  description: the latest time that has fired
                  type: string
                  format: date-time
              name:
                  type: string
              next:
                  description: Next is the first time that has not fired. It is zero until a relay has started the schedule, and during a pause without an end.
                  type: string
                  format: date-time
              other_spec:
                  description: OtherSpec is set while running relays declare two specs. The times of both fire.
                  type: string
              overdue_seconds:
                  description: since Next or a waiting Run, from 30 seconds on
                  type: number
              pause:
                  $ref: '#/components/schemas/ops.SchedulePause'
              relays:
                  description: running processes that fire it
                  type: integer
              run:
                  $ref: '#/components/schemas/ops.ScheduleRun'
                  description: the last one that an operator has requested
              spec:
                  type: string
              state:
                  description: State is active, paused, failing or undeclared. Failing means the problem schedule_failing.
                  type: string
              task_type:
                  type: string
      ops.ScheduleKey:
          type: object
          required: [key, schedule, spec]
          properties:
              error:
                  description: why Next has not fired
                  type: string
              key:
                  type: string
              last:
                  description: the latest time that has fired
                  type: string
                  format: date-time
              last_correlation_id:
                  description: LastCorrelationID finds the event for Last, unless the program has given it another one, or 0.13.0 has fired it.
                  type: string
              next:
                  description: the first time that has not fired
                  type: string
                  format: date-time
              overdue_seconds:
                  description: since Next, from 30 seconds on
                  type: number
              paused:
                  description: with its whole schedule
                  type: boolean
              schedule:
                  type: string
              spec:
                  type: string
      ops.ScheduleKeys:
          type: object
          required: [count, failing, overdue]
          properties:
              count:
                  type: integer
              error:
                  type: string
              failing:
                  description: that have an error
                  type: integer
              failing_key:
                  description: FailingKey has been due for longest among those, and Error is its error.
                  type: string
              overdue:
                  description: that have no error, and haven't been tried 30 seconds after their time
                  type: integer
      ops.SchedulePause:
          type: object
          required: [by, fix, reason, since, text]
          properties:
              by:
                  type: string
              fix:
                  description: the command that ends it
                  type: string
              reason:
                  type: string
              since:
                  type: string
                  format: date-time
              text:
                  description: all this as one sentence
                  type: string
              until:
                  description: 'zero: until it is resumed'
                  type: string
                  format: date-time
      ops.ScheduleRun:
          type: object
          required: [at, by]
          properties:
              at:
                  description: of the request; the schedule's function gets this time
                  type: string
                  format: date-time
              by:
                  type: string
              done_at:
                  description: zero while it waits for a relay
                  type: string
                  format: date-time
              omitted:
                  description: why no event was fired
                  type: string
              reason:
                  type: string
      ops.Slots:
          type: object
          required: [at, busy, receivers, runs, slots]
          properties:
              at:
                  type: string
                  format: date-time
              busy:
                  type: integer
              receivers:
                  description: most slots first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.ReceiverSlots'
              runs:
                  description: longest first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Run'
              slots:
                  type: integer
      ops.Spread:
          type: object
          required: [count, longest_seconds, p50_seconds, p99_seconds]
          properties:
              count:
                  type: integer
              longest_seconds:
                  type: number
              p50_seconds:
                  type: number
              p99_seconds:
                  type: number
      ops.Subscription:
          type: object
          required: [events, receiver, served, since, unplanned]
          properties:
              error:
                  description: why one of them cannot be planned
                  type: string
              events:
                  description: names and patterns
                  type: array
                  items:
                      type: string
              receiver:
                  type: string
              served:
                  description: a running relay declares the receiver, and with Subscribe if Service is empty
                  type: boolean
              served_at:
                  description: when one last ran, to the hour
                  type: string
                  format: date-time
              service:
                  description: Service is set for a receiver without Subscribe, which only gets the events of that service and those from SQL.
                  type: string
              since:
                  type: string
                  format: date-time
              unplanned:
                  description: Unplanned is the number of events for which its relay has not created the deliveries yet.
                  type: integer
              unplanned_since:
                  type: string
                  format: date-time
      ops.TaskRuns:
          type: object
          required: [seconds, task_types]
          properties:
              seconds:
                  description: the time that they cover
                  type: number
              task_types:
                  description: 'at most 100: those with the most failed attempts, and then the busiest'
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.TaskTypeRuns'
      ops.TaskType:
          type: object
          required: [failed, retrying, running, scheduled, task_type, waiting]
          properties:
              failed:
                  type: integer
              retrying:
                  type: integer
              running:
                  type: integer
              scheduled:
                  type: integer
              task_type:
                  type: string
              waiting:
                  type: integer
      ops.TaskTypeRuns:
          type: object
          required: [done_per_minute, failed, failed_attempts, run, succeeded, task_type]
          properties:
              done_per_minute:
                  type: number
              failed:
                  description: for good
                  type: integer
              failed_attempts:
                  description: with those that failed for good
                  type: integer
              run:
                  $ref: '#/components/schemas/ops.Spread'
              succeeded:
                  type: integer
              task_type:
                  type: string
      ops.Times:
          type: object
          required: [database, queue, run]
          properties:
              database:
                  $ref: '#/components/schemas/ops.Spread'
                  description: from due to enqueued; only first attempts, because others have a backoff
              queue:
                  $ref: '#/components/schemas/ops.Spread'
                  description: from enqueued to taken
              run:
                  $ref: '#/components/schemas/ops.Spread'
      ops.Timing:
          type: object
          required: [at, run, wait]
          properties:
              at:
                  description: the beginning of the period
                  type: string
                  format: date-time
              run:
                  $ref: '#/components/schemas/ops.Spread'
              wait:
                  $ref: '#/components/schemas/ops.Spread'
                  description: from due to started; only first attempts, because others have a backoff
      ops.Traffic:
          type: object
          required: [arrived, cancelled, expired, failed, failed_attempts, succeeded]
          properties:
              arrived:
                  description: Arrived includes the deliveries that an operator has retried.
                  type: integer
              cancelled:
                  description: or replaced, but not expired
                  type: integer
              expired:
                  type: integer
              failed:
                  description: for good
                  type: integer
              failed_attempts:
                  description: with those that failed for good
                  type: integer
              succeeded:
                  type: integer
      ops.Waits:
          type: object
          required: [blocked, keys, limited]
          properties:
              blocked:
                  description: deliveries behind failed ones
                  type: integer
              blocked_keys:
                  description: at most five, the oldest first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.BlockedKey'
              keys:
                  description: by turn, share, running, order, failed, concurrency, rate, deferred and paused
                  type: object
                  additionalProperties:
                      type: integer
              limited:
                  description: deliveries that wait for this reason
                  type: integer
              paused:
                  description: deliveries of paused keys
                  type: integer
              paused_keys:
                  description: by key
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.KeyPause'
              reason:
                  description: Reason is rate, concurrency, order or deferred. It is empty if more workers would help.
                  type: string
              text:
                  description: the reason, as one sentence
                  type: string
      read.SharedRate:
          type: object
          required: [name, receivers]
          properties:
              name:
                  type: string
              receivers:
                  type: array
                  items:
                      type: string
      sizing.Prediction:
          type: object
          required: [collapse_from_rows, converges, finish_seconds, stale_messages]
          properties:
              collapse_from_rows:
                  description: CollapseFrom is the smallest backlog that never ends, or 0.
                  type: integer
              converges:
                  description: Converges is false if the backlog never ends. Then every message is stale when a worker receives it, and each expired lease adds another message.
                  type: boolean
              finish_seconds:
                  description: 0 if never
                  type: number
              stale_messages:
                  description: StaleMessages is the approximate number of stale messages. If Converges is false, it counts those until the calculation stopped.
                  type: integer
      store.Attempt:
          type: object
          required: [attempts, delivery_id, due_at, ended_at, event_id, outcome, receiver]
          properties:
              answer:
                  type: string
              attempts:
                  description: with this one
                  type: integer
              deferred_as:
                  description: snoozed or unavailable; empty for other deferrals
                  type: string
              delivery_id:
                  type: integer
              due_at:
                  type: string
                  format: date-time
              ended_at:
                  type: string
                  format: date-time
              enqueued_at:
                  type: string
                  format: date-time
              error:
                  type: string
              event_id:
                  type: integer
              expired:
                  description: it ended without a run, because of Options.ExpiresAfter
                  type: boolean
              outcome:
                  description: retry, deferred, succeeded, failed or cancelled
                  type: string
              receiver:
                  type: string
              taken_at:
                  description: zero if it ended without a run
                  type: string
                  format: date-time
              target:
                  type: string
              worker:
                  type: string
      store.Collision:
          type: object
          required: [name, owner, service]
          properties:
              is_schedule:
                  type: boolean
              name:
                  type: string
              owner:
                  type: string
              service:
                  type: string
      store.Delivery:
          type: object
          required: [attempts, due_at, event, event_id, id, max_attempts, receiver, status]
          properties:
              answer:
                  description: of a settled delivery
                  type: string
              asynq_queue:
                  description: Package ops sets these three for a task of an Asynq Outbox.
                  type: string
              attempts:
                  type: integer
              available_at:
                  description: the next attempt of a pending one
                  type: string
                  format: date-time
              batch:
                  description: Batch is set by package ops to the batch that the delivery counts for, or to the newest of several.
                  type: integer
              claimed_by:
                  type: string
              due_at:
                  type: string
                  format: date-time
              event:
                  type: string
              event_id:
                  type: integer
              exchange:
                  description: Package ops sets these four for a message of a RabbitMQ Outbox. The default exchange is empty.
                  type: string
              failure_event:
                  description: FailureEvent is set by package ops for a failed or cancelled delivery. It names the failure event that has already fired for it, whose effects a retry won't undo.
                  type: string
              id:
                  type: integer
              last_error:
                  type: string
              lease_ends_at:
                  description: of a queued or running one
                  type: string
                  format: date-time
              lost_runs:
                  description: ended without an outcome, since it was fired or retried
                  type: integer
              max_attempts:
                  type: integer
              message_id:
                  type: string
              message_type:
                  type: string
              payload_start:
                  description: PayloadStart has up to 200 characters of the payload. Only lists of the dashboard and of the command set it. It ends with … if the payload is longer. It is only … if the list has left out a large payload.
                  type: string
              receiver:
                  type: string
              routing_key:
                  type: string
              settled_at:
                  type: string
                  format: date-time
              status:
                  type: string
              taken_at:
                  description: when the run began, or the last one of a settled delivery
                  type: string
                  format: date-time
              target:
                  type: string
              task_id:
                  type: string
              task_type:
                  type: string
              unplanned:
                  description: Unplanned is set by package ops for an event that waits for a subscriber's relay. That relay replaces the row by the deliveries.
                  type: boolean
      store.HousekeepingFailure:
          type: object
          required: [error, job, since]
          properties:
              error:
                  description: a trigger's message can quote a payload
                  type: string
              grants:
                  description: the statements to run, if the role lacks grants
                  type: array
                  items:
                      type: string
              job:
                  description: for people to read, such as "deleting old events"
                  type: string
              since:
                  type: string
                  format: date-time
      store.InboxState:
          type: object
          required: [activity, queue, since]
          properties:
              activity:
                  description: reading, standby or failing
                  type: string
              error:
                  description: why it is failing, why its standby doesn't end, or why it can't keep the order
                  type: string
              queue:
                  type: string
              since:
                  type: string
                  format: date-time
              stuck_error:
                  type: string
              stuck_event:
                  description: StuckEvent has a message that keeps failing, and that later ones would have to wait for.
                  type: integer
      store.Pause:
          type: object
          required: [by, lane, reason, since]
          properties:
              asynq_queue:
                  description: 'AsynqQueue is set by package ops for a pause that is not in the store: Asynq''s tools have paused this queue.'
                  type: string
              by:
                  type: string
              cause:
                  type: string
              lane:
                  type: string
              reason:
                  type: string
              receiver:
                  description: 'empty: the whole lane'
                  type: string
              since:
                  type: string
                  format: date-time
              until:
                  description: 'zero: until it is resumed'
                  type: string
                  format: date-time
      store.QueueState:
          type: object
          required: [drain, size, stalled, waiting]
          properties:
              accepts:
                  description: Accepts has a digest of the events and versions that the worker accepts, for each receiver of its lanes. It is nil for release 0.15.0.
                  type: object
                  additionalProperties:
                      type: string
              collisions:
                  description: Collisions are the names that the process declares, but doesn't run. A process with several heartbeats sets it in only one.
                  type: array
                  items:
                      $ref: '#/components/schemas/store.Collision'
              connection_limit:
                  description: ConnectionLimit is the error and its remedy while MySQL keeps refusing new connections of the process. A process with several heartbeats sets it in only one.
                  type: string
              declares:
                  description: Declares has a digest of each thing that the process wants recorded, such as a receiver's OnFailure. A record stays while any running process has its digest. A process with several heartbeats sets it in only one.
                  type: array
                  items:
                      type: string
              deduplicated:
                  description: Deduplicated are those of Schedules that fire nothing, because all their events have the same dedupe key.
                  type: array
                  items:
                      type: string
              deputy_for:
                  description: DeputyFor are the lanes in which the worker does what a stock relay can't. It then also reports its schedules.
                  type: array
                  items:
                      type: string
              down:
                  description: why the queue does not work
                  type: string
              drain:
                  description: how many workers start per second; 0 is unknown
                  type: number
              fallback:
                  description: Fallback is why messages go to the second queue.
                  type: string
              foreign:
                  description: Foreign are the lanes in which a worker found messages of another program.
                  type: array
                  items:
                      type: string
              foreign_relays:
                  description: ForeignRelays are the relays of other stores from which a worker got a message in the last minute.
                  type: array
                  items:
                      type: string
              full_pool:
                  description: FullPool is the size of the process's pool, if each call of the last 30 seconds has had to wait for it. A process with several heartbeats sets it in only one.
                  type: integer
              hanging:
                  description: Hanging counts the runs of each receiver that the worker has given up on, and that still hold a slot.
                  type: object
                  additionalProperties:
                      type: integer
              hanging_deliveries:
                  description: HangingDeliveries has the delivery's id for each of those runs, so an id can occur several times.
                  type: array
                  items:
                      type: integer
              housekeeping:
                  description: Housekeeping has the background jobs that keep failing. A process with several heartbeats sets it in only one.
                  type: array
                  items:
                      $ref: '#/components/schemas/store.HousekeepingFailure'
              in_memory:
                  description: InMemory reports that the relay's messages end with its process.
                  type: boolean
              inbox:
                  $ref: '#/components/schemas/store.InboxState'
                  description: Inbox is set if the row is that of a RabbitMQ Inbox, which has no lanes.
              incoming:
                  description: Incoming reports that the relay fires the rows of table incoming. The relay of an Outbox doesn't.
                  type: boolean
              isolated:
                  description: Isolated has the ids of up to 100 deliveries that the worker has put off because of their lost runs.
                  type: array
                  items:
                      type: integer
              keep:
                  description: Keep is the one that the process's store was opened with, in seconds. Forever is 100 years, and 0 means that it has none. It is nil for a worker of 0.15.0.
                  type: number
              keyed:
                  description: Keyed are those of Receivers whose deliveries have keys.
                  type: array
                  items:
                      type: string
              keyed_schedules:
                  description: KeyedSchedules are the names that the relay declares with EveryKey. ScheduleErrors covers them too.
                  type: array
                  items:
                      type: string
              keyless:
                  description: Keyless counts the deliveries of each receiver for which Flow.Key has not yet returned a key in this worker.
                  type: object
                  additionalProperties:
                      type: integer
              lease:
                  description: of its messages, in seconds
                  type: number
              max_lost_runs:
                  description: MaxLostRuns is how many lost runs make the relay fail a delivery.
                  type: integer
              missing_grants:
                  description: MissingGrants has the statements that end Refused, if the process's user in MySQL lacks grants.
                  type: array
                  items:
                      type: string
              no_window:
                  description: NoWindow reports that the relay enqueues all due rows at once.
                  type: boolean
              paused:
                  description: Paused is the name of the queue while the tools of Asynq or River have paused it.
                  type: string
              paused_by:
                  description: River, or empty for Asynq
                  type: string
              paused_since:
                  type: string
                  format: date-time
              plain_tasks:
                  description: PlainTasks is how many plain tasks the server of an Asynq Outbox runs per second. It is 0 unless they take a noticeable share of its slots.
                  type: number
              polling:
                  description: why no notifications arrive
                  type: string
              receivers:
                  description: Receivers are those of the relay's lane, because status can run without their declarations.
                  type: array
                  items:
                      type: string
              refused:
                  description: Refused is the database's error while it keeps refusing claims, takes or acks. A process with several heartbeats sets it in only one.
                  type: string
              renamed:
                  description: Renamed has the current key for each former key among Receivers.
                  type: object
                  additionalProperties:
                      type: string
              schedule_errors:
                  type: object
                  additionalProperties:
                      type: string
              schedule_events:
                  description: ScheduleEvents has the name of the event that each of Schedules has fired last, and ScheduleTasks the type of its Asynq task.
                  type: object
                  additionalProperties:
                      type: string
              schedule_tasks:
                  type: object
                  additionalProperties:
                      type: string
              schedules:
                  description: Schedules has the spec of each schedule that the relay declares, and ScheduleErrors why some fail.
                  type: object
                  additionalProperties:
                      type: string
              server:
                  description: Server names the run of the database server that has this lock. It is empty unless the end of the lock shows a kill.
                  type: string
              service:
                  description: Service is the name in the process's registry.
                  type: string
              session:
                  description: Session is the number of a lock that ends with the process.
                  type: integer
              short_of_connections:
                  description: ShortOfConnections are the OnTx receivers whose runs had to wait in the last minute, because of the MySQL store's MaxConns, or because the server had no connections to spare.
                  type: array
                  items:
                      type: string
              size:
                  description: how many of its messages may wait
                  type: integer
              skipping_schedules:
                  description: SkippingSchedules are those of KeyedSchedules whose keys skip times, because the relay can't keep up with them.
                  type: array
                  items:
                      type: string
              stalled:
                  description: messages wait and no worker takes any
                  type: boolean
              stock_for:
                  description: StockFor is the service of a relay that runs without its code. Such a relay has no Service, and declares nothing.
                  type: string
              trials:
                  $ref: '#/components/schemas/store.Trials'
                  description: Trials is set if the worker has the option Quarantine.
              undeclared:
                  description: Undeclared are the receivers that a worker lacks, and for which it got a message in the last minute.
                  type: array
                  items:
                      type: string
              waiting:
                  description: how many do
                  type: integer
      store.Trials:
          type: object
          required: [build]
          properties:
              build:
                  description: identifies the program and its receivers
                  type: string
              delivery:
                  description: that it is trying
                  type: integer
              proven:
                  description: the worker has survived the start of these
                  type: array
                  items:
                      $ref: '#/components/schemas/store.WorkKind'
              trying:
                  $ref: '#/components/schemas/store.WorkKind'
      store.WorkKind:
          type: object
          required: [receiver]
          properties:
              receiver:
                  type: string
              task_type:
                  type: string
      web.Change:
          type: object
          required: [action, count, dry_run, text]
          properties:
              action:
                  type: string
              added:
                  description: deliveries that a replay creates
                  type: integer
              count:
                  description: deliveries, events or incoming rows
                  type: integer
              dry_run:
                  description: nothing has changed
                  type: boolean
              note:
                  description: what the selection leaves out
                  type: string
              reopened:
                  description: settled deliveries that a replay sends again
                  type: integer
              set:
                  description: of a dry run; an action with this parameter changes nothing else
                  type: string
              stopped:
                  description: an error has ended it halfway
                  type: boolean
              text:
                  description: what will happen, or what has happened
                  type: string
              token:
                  description: of a dry run; an action with this parameter happens at most once
                  type: string
              undo:
                  description: 'of a cancel: the parameter undo of the retry that reverses it'
                  type: string
      web.Deliveries:
          type: object
          required: [at, deliveries]
          properties:
              at:
                  type: string
                  format: date-time
              deliveries:
                  type: array
                  items:
                      $ref: '#/components/schemas/store.Delivery'
              events:
                  description: with key=value in the payload
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.EventDetails'
              next:
                  description: before= of the next page
                  type: integer
              note:
                  description: what the search leaves out
                  type: string
      web.Delivery:
          type: object
          required: [at, attempts, due_at, event, event_id, event_recorded_at, history, id, max_attempts, receiver, status, text]
          properties:
              answer:
                  description: of a settled delivery
                  type: string
              asynq_queue:
                  description: Package ops sets these three for a task of an Asynq Outbox.
                  type: string
              at:
                  type: string
                  format: date-time
              attempts:
                  type: integer
              available_at:
                  description: the next attempt of a pending one
                  type: string
                  format: date-time
              batch:
                  description: Batch is set by package ops to the batch that the delivery counts for, or to the newest of several.
                  type: integer
              blocked_by:
                  description: BlockedBy is the failed delivery that blocks its ordered key. It can be this one.
                  type: integer
              cause:
                  $ref: '#/components/schemas/ops.EventName'
                  description: of the event
              caused:
                  description: events that receivers of the same event fired
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.EventName'
              claimed_by:
                  type: string
              done:
                  description: by operators, oldest first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Done'
              due_at:
                  type: string
                  format: date-time
              event:
                  type: string
              event_id:
                  type: integer
              event_recorded_at:
                  type: string
                  format: date-time
              exchange:
                  description: Package ops sets these four for a message of a RabbitMQ Outbox. The default exchange is empty.
                  type: string
              failure_event:
                  description: FailureEvent is set by package ops for a failed or cancelled delivery. It names the failure event that has already fired for it, whose effects a retry won't undo.
                  type: string
              fix:
                  description: the command that helps
                  type: string
              history:
                  description: ended attempts, oldest first
                  type: array
                  items:
                      $ref: '#/components/schemas/store.Attempt'
              id:
                  type: integer
              idempotency_key:
                  description: IdempotencyKey is the key that its receiver gets with every attempt. It is missing once the event is deleted.
                  type: string
              key_pause:
                  $ref: '#/components/schemas/ops.KeyPause'
                  description: KeyPause is set while the key of a pending or failed delivery is paused.
              last_error:
                  type: string
              lease_ends_at:
                  description: of a queued or running one
                  type: string
                  format: date-time
              lost_runs:
                  description: ended without an outcome, since it was fired or retried
                  type: integer
              max_attempts:
                  type: integer
              message_id:
                  type: string
              message_type:
                  type: string
              pause:
                  $ref: '#/components/schemas/store.Pause'
                  description: of its receiver or lane
              payload: {}
              payload_start:
                  description: PayloadStart has up to 200 characters of the payload. Only lists of the dashboard and of the command set it. It ends with … if the payload is longer. It is only … if the list has left out a large payload.
                  type: string
              receiver:
                  type: string
              replaced_by:
                  description: 'ReplacedBy is the delivery of a newer event for which this one was cancelled: see waybill.Flow.Latest.'
                  type: integer
              routing_key:
                  type: string
              settled_at:
                  type: string
                  format: date-time
              status:
                  type: string
              taken_at:
                  description: when the run began, or the last one of a settled delivery
                  type: string
                  format: date-time
              target:
                  type: string
              task_id:
                  type: string
              task_type:
                  type: string
              text:
                  description: one sentence, for a ticket
                  type: string
              trace_id:
                  description: of the request that fired the event
                  type: string
              unplanned:
                  description: Unplanned is set by package ops for an event that waits for a subscriber's relay. That relay replaces the row by the deliveries.
                  type: boolean
      web.Errors:
          type: object
          required: [at, errors, since]
          properties:
              at:
                  type: string
                  format: date-time
              errors:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Cause'
              note:
                  description: that deliveries have failed before Since
                  type: string
              receiver:
                  description: if the errors are only those of one
                  type: string
              since:
                  type: string
                  format: date-time
              until:
                  type: string
                  format: date-time
      web.Lane:
          type: object
          required: [advice, arrivals_per_second, busy_seconds, drain_is_lower_bound, due, lane, oldest_queue_wait_seconds, queue_lease_seconds, queue_wait_p50_seconds, queue_wait_p99_seconds, queued, quiet_seconds, run_p99_seconds, runs]
          properties:
              advice:
                  anyOf:
                      - $ref: '#/components/schemas/advice.Report'
                      - type: "null"
                  description: null if Missing says why
              arrivals_per_second:
                  description: the steady rate, even if LowerBound is true
                  type: number
              asynq_queue:
                  type: string
              at_limit:
                  description: the lane has no other backlog, so more workers do not help
                  type: boolean
              busy_seconds:
                  description: in which work was waiting for a slot
                  type: number
              drain_is_lower_bound:
                  description: LowerBound is true if the queue was often empty, or if workers settled only what arrived. Then they may settle more rows than Load.Drain.
                  type: boolean
              due:
                  type: integer
              lane:
                  type: string
              limits:
                  description: a line for each receiver with deliveries that wait for order or limits
                  type: string
              missing:
                  description: what the advice lacks
                  type: string
              no_window:
                  description: a running relay has no window
                  type: boolean
              oldest_queue_wait_seconds:
                  description: of the oldest message in the queue
                  type: number
              plan:
                  $ref: '#/components/schemas/web.Plan'
              queue_lease_seconds:
                  type: number
              queue_wait_p50_seconds:
                  type: number
              queue_wait_p99_seconds:
                  type: number
              queued:
                  type: integer
              quiet_seconds:
                  description: since the last start or end of a run, if rows wait
                  type: number
              run_p99_seconds:
                  type: number
              runs:
                  type: integer
      web.Overview:
          type: object
          required: [at, chart, database, failed, incoming, installation, lanes, last_hour, lost_processes, ok, oldest_owed_seconds, owed, pauses, problems, processes, receivers, receivers_left_out, slots, stages, totals]
          properties:
              at:
                  description: by the database's clock
                  type: string
                  format: date-time
              blocked_batches:
                  description: open ones whose failures have to be retried or dismissed
                  type: integer
              chart:
                  anyOf:
                      - $ref: '#/components/schemas/web.chart'
                      - type: "null"
              database:
                  $ref: '#/components/schemas/ops.Database'
              estimated:
                  description: the numbers of some Receivers, and so their sums
                  type: boolean
              failed:
                  type: integer
              hints:
                  description: Hints point out settings that may not do what you intend. They don't affect OK.
                  type: array
                  items:
                      type: string
              inboxes:
                  description: one for each process that runs a RabbitMQ Inbox
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Inbox'
              incoming:
                  $ref: '#/components/schemas/ops.Incoming'
              installation:
                  $ref: '#/components/schemas/web.installation'
              lanes:
                  description: by name
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Lane'
              last_hour:
                  description: by receiver
                  type: object
                  additionalProperties:
                      type: array
                      items:
                          $ref: '#/components/schemas/ops.Minute'
              lost_processes:
                  description: ended in the last hour without a stop
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Process'
              ok:
                  description: there is no problem
                  type: boolean
              oldest_owed_seconds:
                  description: since it was due for the first time
                  type: number
              open_batches:
                  type: integer
              owed:
                  type: integer
              pauses:
                  description: of lanes and receivers
                  type: array
                  items:
                      $ref: '#/components/schemas/store.Pause'
              problems:
                  description: most urgent first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Problem'
              processes:
                  description: the running ones, by id
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Process'
              receivers:
                  description: by key
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Receiver'
              receivers_left_out:
                  type: integer
              schedules:
                  description: by name
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Schedule'
              slots:
                  anyOf:
                      - $ref: '#/components/schemas/ops.Slots'
                      - type: "null"
              stages:
                  description: in the order of the lanes
                  type: array
                  items:
                      $ref: '#/components/schemas/web.laneStages'
              totals:
                  $ref: '#/components/schemas/web.totals'
              warnings:
                  description: Warnings name what the status leaves out, because the role may not read it or the database lacks it. They also name a replica of MySQL that accepts writes, and old work that has started over because its worker stopped.
                  type: array
                  items:
                      type: string
      web.Plan:
          type: object
          required: [advice, backlog, command, run_seconds, workers]
          properties:
              advice:
                  anyOf:
                      - $ref: '#/components/schemas/advice.Report'
                      - type: "null"
              backlog:
                  type: integer
              command:
                  description: that gives the same advice
                  type: string
              run_seconds:
                  type: number
              workers:
                  type: integer
      web.actionList:
          type: object
          required: [actions, at]
          properties:
              action:
                  description: if the list only has those of one kind
                  type: string
              actions:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Action'
              at:
                  type: string
                  format: date-time
              next:
                  description: before= of the next page, which can have more even if this one is empty
                  type: integer
      web.batchDetails:
          type: object
          required: [at, cancelled, created_at, deliveries, errors, failed, id, members, name, owed, state, still_failed, succeeded, text, then, wait_for_failed]
          properties:
              at:
                  type: string
                  format: date-time
              cancelled:
                  type: integer
              cancelled_nested:
                  description: 'CancelledNested is the part of Cancelled that doesn''t stand for deliveries: each cancelled nested batch counts as one.'
                  type: integer
              created_at:
                  type: string
                  format: date-time
              deliveries:
                  description: Deliveries is how many deliveries a list of the batch has now.
                  type: integer
              ended_at:
                  type: string
                  format: date-time
              errors:
                  description: the 50 most frequent causes among its newest 10,000 failed deliveries
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Cause'
              failed:
                  type: integer
              fired_id:
                  description: the completion event
                  type: integer
              fix:
                  description: the command that helps
                  type: string
              id:
                  type: integer
              members:
                  description: events
                  type: integer
              members_unknown:
                  description: MembersUnknown means that the list of members has been deleted, so their failures can't be found by batch.
                  type: boolean
              more_nested:
                  description: there are more, which BatchFilter.Parent selects
                  type: boolean
              name:
                  type: string
              nested:
                  description: the first 20 batches that are directly nested in this one
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Batch'
              nested_failures:
                  description: NestedFailures lists the nested batches, at any depth, that still have failed deliveries.
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.NestedFailure'
              note:
                  description: Note says why that list differs from the totals of an ended batch, as it does after a prune or a retry.
                  type: string
              open_nested:
                  description: how many of the batches that are nested in this one are open
                  type: integer
              owed:
                  description: These four count the deliveries of the members. They do not change after the end.
                  type: integer
              parent:
                  description: the batch that this one is nested in
                  type: integer
              receivers:
                  description: Receivers lists the receivers whose deliveries count, separated by commas. It is empty if all of them do.
                  type: string
              retry_warning:
                  description: RetryWarning names the failure events that have already fired for those deliveries.
                  type: string
              state:
                  description: State is open, ended, cancelling or cancelled. A batch is cancelling until its running deliveries have finished.
                  type: string
              still_failed:
                  description: StillFailed counts the failed deliveries that nobody has retried or dismissed. Unlike Failed, it keeps changing after the batch has ended. It doesn't include those of nested batches.
                  type: integer
              succeeded:
                  type: integer
              text:
                  description: what it waits for, or how it has ended
                  type: string
              then:
                  description: the name of the completion event
                  type: string
              wait_for_failed:
                  type: boolean
              waits_for:
                  description: one of the deliveries that keep the batch open
                  type: integer
      web.batchList:
          type: object
          required: [at, batches, open]
          properties:
              at:
                  type: string
                  format: date-time
              batches:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Batch'
              next:
                  description: after= of the next page
                  type: integer
              open:
                  description: only those that have not ended are listed, oldest first
                  type: boolean
              parent:
                  description: only those that are nested in this batch are listed, oldest first
                  type: integer
      web.chart:
          type: object
          required: [history, range]
          properties:
              error:
                  type: string
              history:
                  anyOf:
                      - $ref: '#/components/schemas/ops.History'
                      - type: "null"
                  description: History is null if it cannot be read. Error then says why.
              loading:
                  description: it is still being read, so ask again
                  type: boolean
              range:
                  description: hour, day or week
                  type: string
      web.incomingList:
          type: object
          required: [at, failed, rows]
          properties:
              at:
                  type: string
                  format: date-time
              failed:
                  description: only the rows that cannot be fired are listed
                  type: boolean
              next:
                  description: after= of the next page
                  type: integer
              rows:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.IncomingRow'
      web.installation:
          type: object
          required: [namespace]
          properties:
              database:
                  description: its name, or that of its file
                  type: string
              kind:
                  description: PostgreSQL, MySQL or SQLite
                  type: string
              label:
                  description: set by the operator, such as production
                  type: string
              namespace:
                  type: string
              server:
                  description: the host and port, the socket, or the folder of the file
                  type: string
      web.laneStages:
          type: object
          required: [lane, longest_run_seconds, oldest_queue_wait_seconds, queue_lease_seconds, queued, retrying, running, scheduled, slots, times, waiting]
          properties:
              lane:
                  type: string
              longest_run_seconds:
                  description: of the deliveries that run now
                  type: number
              oldest_queue_wait_seconds:
                  description: of the deliveries that are queued now
                  type: number
              queue_lease_seconds:
                  type: number
              queued:
                  type: integer
              retrying:
                  type: integer
              running:
                  type: integer
              scheduled:
                  type: integer
              slots:
                  description: of its workers, which can also serve other lanes
                  type: integer
              times:
                  $ref: '#/components/schemas/ops.Times'
              waiting:
                  description: The database has the deliveries that wait for their first run, for another attempt or for their time.
                  type: integer
      web.limitList:
          type: object
          required: [at, limits]
          properties:
              at:
                  type: string
                  format: date-time
              limits:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.LimitState'
              receiver:
                  description: if the limits are only those of one
                  type: string
              shared_rates:
                  description: absent if no rate is shared
                  type: array
                  items:
                      $ref: '#/components/schemas/read.SharedRate'
      web.receiverPage:
          type: object
          required: [at, busiest_keys, cancelled_last_hour, chart, declared, done_in_seconds, done_per_minute, errors, expired_last_hour, failed, in_per_minute, lane, limits, name, owed, pause, problems, ready, receiver, retrying, run_times, running, scheduled, state, times, waiting]
          properties:
              asynq_queue:
                  description: AsynqQueue is set for a queue of an Asynq Outbox. TaskTypes has its owed and failed tasks, sorted by type.
                  type: string
              at:
                  type: string
                  format: date-time
              busiest_keys:
                  description: at most 10, most deliveries first
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.BusyKey'
              cancelled_last_hour:
                  type: integer
              chart:
                  anyOf:
                      - $ref: '#/components/schemas/web.chart'
                      - type: "null"
              declared:
                  description: Declared reports whether this program or a running process declares the receiver. Deliveries of other receivers stay pending.
                  type: boolean
              done_in_seconds:
                  description: DoneIn is when nothing will wait at these rates, and each retry has had its next attempt. It is 0 if that is unknown.
                  type: number
              done_per_minute:
                  description: successful deliveries
                  type: number
              errors:
                  description: the 5 most frequent ones in the range of the chart
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Cause'
              estimated:
                  description: Estimated reports that the backlog is too large to count. Then the numbers of waiting, scheduled and retrying deliveries are estimates, and TaskTypes can lack rare types.
                  type: boolean
              expired_last_hour:
                  description: These count the deliveries that ended that way in the last hour. Cancelled ones include replaced ones, and can take a minute to appear.
                  type: integer
              failed:
                  type: integer
              flow:
                  $ref: '#/components/schemas/ops.Flow'
                  description: the order and the limits in force
              hanging:
                  description: abandoned runs that keep a slot; not in Running
                  type: integer
              in_per_minute:
                  anyOf:
                      - type: number
                      - type: "null"
                  description: InPerMinute is null until relays have counted the deliveries twice.
              lane:
                  description: empty if it is unknown
                  type: string
              last_error:
                  type: string
              limits:
                  description: empty without order and limits
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.LimitState'
              lost_runs:
                  description: 'of those that run: their worker has stopped its heartbeats'
                  type: integer
              name:
                  description: for people, as in "queue bulk" for a queue of an Asynq Outbox
                  type: string
              oldest:
                  description: Oldest is when the oldest owed delivery was due for the first time, before its attempts.
                  type: string
                  format: date-time
              on_failure:
                  description: its failure event, if the dashboard's program declares one
                  type: string
              owed:
                  description: 'unfinished: waiting, scheduled, running or retrying'
                  type: integer
              pause:
                  anyOf:
                      - $ref: '#/components/schemas/store.Pause'
                      - type: "null"
                  description: null unless the receiver itself is paused
              problems:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Problem'
              ready:
                  description: due for a run, and not paused, blocked or beyond a limit
                  type: integer
              receiver:
                  type: string
              renamed_to:
                  description: RenamedTo is the current key, if deliveries with this former key are still owed or have failed.
                  type: string
              retrying:
                  description: for another attempt
                  type: integer
              run_times:
                  anyOf:
                      - $ref: '#/components/schemas/web.timesChart'
                      - type: "null"
              running:
                  type: integer
              scheduled:
                  description: for a later time, without a failed attempt
                  type: integer
              state:
                  description: 'State is why there is no DoneIn: grows, down, paused, blocked or the kind of a problem. It is empty if the receiver works.'
                  type: string
              subscribed:
                  description: it also gets the events of programs that do not declare it
                  type: boolean
              task_runs:
                  $ref: '#/components/schemas/ops.TaskRuns'
                  description: only for an Asynq queue with recent attempts
              task_types:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.TaskType'
              times:
                  $ref: '#/components/schemas/ops.Times'
              unplanned:
                  description: 'of those that wait: events that the subscriber''s relay has not planned'
                  type: integer
              waiting:
                  description: for their first run, with those in the queue
                  type: integer
              waits:
                  $ref: '#/components/schemas/ops.Waits'
                  description: only with keys or limits
      web.receiverRow:
          type: object
          required: [done_per_minute, failed, in_per_minute, last_success, receiver, retrying, running, scheduled, waiting]
          properties:
              done_per_minute:
                  type: number
              failed:
                  type: integer
              in_per_minute:
                  anyOf:
                      - type: number
                      - type: "null"
                  description: null until relays have counted the deliveries twice
              lane:
                  type: string
              last_success:
                  anyOf:
                      - type: string
                      - type: "null"
                  description: Last is null if no success is known. It can be rounded to the minute.
              pauses:
                  description: its own, and that of its lane
                  type: array
                  items:
                      $ref: '#/components/schemas/store.Pause'
              receiver:
                  type: string
              retrying:
                  type: integer
              running:
                  type: integer
              scheduled:
                  type: integer
              waiting:
                  type: integer
      web.scheduleKeyList:
          type: object
          required: [at, keys]
          properties:
              at:
                  type: string
                  format: date-time
              keys:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.ScheduleKey'
              next:
                  description: after= of the next page, which can also follow a page that isn't full
                  type: string
      web.scheduleList:
          type: object
          required: [at, schedules]
          properties:
              at:
                  type: string
                  format: date-time
              key:
                  description: that was looked up
                  type: string
              key_times:
                  description: in each schedule that has it
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.ScheduleKey'
              schedules:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Schedule'
      web.subscriptionList:
          type: object
          required: [at, subscriptions]
          properties:
              at:
                  type: string
                  format: date-time
              subscriptions:
                  type: array
                  items:
                      $ref: '#/components/schemas/ops.Subscription'
      web.successes:
          type: object
          required: [at, quiet_for_seconds, receivers]
          properties:
              at:
                  type: string
                  format: date-time
              quiet_for_seconds:
                  description: 0 for all receivers
                  type: number
              receivers:
                  type: array
                  items:
                      $ref: '#/components/schemas/web.receiverRow'
      web.timesChart:
          type: object
          required: [history]
          properties:
              error:
                  type: string
              history:
                  anyOf:
                      - $ref: '#/components/schemas/ops.RunTimes'
                      - type: "null"
                  description: History is null if it can't be read. Error then says why.
              loading:
                  description: it is still being read, so ask again
                  type: boolean
      web.totals:
          type: object
          required: [done_per_minute, failed, in_per_minute, retrying, running, scheduled, waiting]
          properties:
              done_per_minute:
                  type: number
              failed:
                  type: integer
              in_per_minute:
                  anyOf:
                      - type: number
                      - type: "null"
                  description: null until relays have counted the deliveries twice
              retrying:
                  type: integer
              running:
                  type: integer
              scheduled:
                  type: integer
              waiting:
                  type: integer
