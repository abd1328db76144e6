/*
 * The protocol of docs/protocol.md as a model for Spin: one event, one receiver, and the
 * delivery between them. check.sh visits every state. Then it weakens one guard after the
 * other, and each time an invariant must break.
 *
 *   I1  two workers never run the delivery at the same time under valid leases
 *   I2  an outcome is recorded only under the claim that holds the row
 *   I3  an old message or a duplicate never starts a run
 *   I4  the outcome of a run counts once
 *   I5  no owed delivery is lost: when the faults end, the delivery is settled
 *   I6  an ack is answered with "lost" only if its outcome will never count
 *   I7  operators neither settle nor retry a delivery that a worker runs
 *   I8  the event has one delivery for the receiver
 *   I12 no run starts after a cancel has interrupted the delivery, until an operator retries it
 *
 * Each step is one statement of store/postgres, or an action outside the database. Claims
 * have numbers, which only the invariants read. They identify a claim even if claimed_at
 * repeats. CLAIMS limits the numbers. There is no other limit.
 *
 * Faults happen at any time. Processes are killed, and new ones have the same ids. Leases
 * expire during runs. The queue loses, repeats and reorders messages. Answers of the database
 * are lost. An ack can arrive after its worker has sent it again. The clock is set back.
 *
 *   -DSHARED  both relays have one id, and both workers have one id, like slots of a worker
 *   -DCALM    the faults end at some time, and then every path must settle the delivery
 *   -DSTEADY  the clock is never set back
 *
 * The model has no pauses and no window, because they only prevent steps.
 */

#ifndef CLAIMS
#define CLAIMS 4
#endif

/* The same step for the message of each claim. */
#if CLAIMS == 3
#define EACH(step) step(1) :: step(2) :: step(3)
#elif CLAIMS == 4
#define EACH(step) step(1) :: step(2) :: step(3) :: step(4)
#elif CLAIMS == 5
#define EACH(step) step(1) :: step(2) :: step(3) :: step(4) :: step(5)
#else
#error "CLAIMS is 3, 4 or 5"
#endif

#ifdef SHARED
#define RELAY_ID 1
#define WORKER_ID 3
#else
#define RELAY_ID (1 + me)
#define WORKER_ID (3 + me)
#endif

mtype = { none, pending, claimed, moving, settled } /* the delivery; settled is in the history */
mtype = { idle, looked, running, acking, asking }   /* a worker */

typedef Row { mtype status = none; byte by, at, n; bool lease, taken, interrupted }
typedef Message { byte by, at }
typedef Claim { byte at, n; bool sent }
typedef Run { mtype phase = idle; byte at, n; bool lease }
typedef Ack { byte by, at, n; bool locks }

/* The number n of a claim is 0 if there is none, and so is by of a message. */
Row row;
Message queue[CLAIMS + 1]; /* by number of the claim */
bool counted[CLAIMS + 1];  /* the history has the outcome of the run under this claim */
Claim relay[2];            /* what each relay has in memory */
Run worker[2];             /* what each worker has in memory */
Ack late;                  /* its worker has stopped waiting for the answer */
byte replay[2];            /* 2: this operator has found no delivery and will create one */
byte clock = 1;
bool calm;                 /* there are no more faults */
bool I1 = true, I2 = true, I3 = true, I4 = true, I6 = true, I7 = true, I8 = true, I12 = true;

#define CHECK(invariant, holds) invariant = (holds); assert(invariant)

/* The guards, and their weakened forms. Statements skip a locked row. */

#define OWED (row.status == pending || row.status == claimed) /* it is in table delivery */
#define HOLDS(b, a) (row.status == claimed && row.by == (b) && row.at == (a) && !late.locks)

#if defined(WEAK_TAKE_CLAIM)
#define TAKES(b, a) (row.status == claimed)
#elif defined(WEAK_TAKE_AT)
#define TAKES(b, a) (row.status == claimed && row.by == (b))
#else
#define TAKES(b, a) HOLDS(b, a)
#endif

#if defined(WEAK_ACK_ID)
#define ACKS(b, a) (OWED && !late.locks)
#elif defined(WEAK_ACK_STATUS)
#define ACKS(b, a) (OWED && row.by == (b) && row.at == (a) && !late.locks)
#elif defined(WEAK_ACK_CLAIM)
#define ACKS(b, a) (row.status == claimed && !late.locks)
#elif defined(WEAK_ACK_AT)
#define ACKS(b, a) (row.status == claimed && row.by == (b) && !late.locks)
#else
#define ACKS(b, a) HOLDS(b, a)
#endif

#ifdef WEAK_EXTEND
#define EXTENDS(b, a) (row.status == claimed)
#else
#define EXTENDS(b, a) HOLDS(b, a)
#endif

#ifdef WEAK_RELEASE
#define RELEASES(b, a) (row.status == claimed)
#else
#define RELEASES(b, a) HOLDS(b, a)
#endif

#if defined(WEAK_CLAIM_LEASE)
#define EXPIRED (row.status == claimed)
#elif defined(WEAK_CLAIM_EXPIRED)
#define EXPIRED false
#else
#define EXPIRED (row.status == claimed && !row.lease && !late.locks)
#endif

#ifdef WEAK_CANCEL
#define CANCELS OWED
#else
#define CANCELS (row.status == pending || (row.status == claimed && !row.taken))
#endif

#ifdef WEAK_INTERRUPTED_TAKE
#define UNINTERRUPTED true
#else
#define UNINTERRUPTED (!row.interrupted)
#endif

#ifdef WEAK_RETRY
#define RETRIES (row.status == settled || row.status == claimed)
#else
#define RETRIES (row.status == settled)
#endif

#ifdef WEAK_REPLAY_LOCK
#define EVENT_LOCKED false
#else
#define EVENT_LOCKED (replay[0] || replay[1])
#endif

#ifdef CALM
#define FAULTS (!calm)
#define ROOM (row.n < (calm -> CLAIMS : CLAIMS - 2)) /* two more claims can settle the delivery */
#else
#define FAULTS true
#define ROOM (row.n < CLAIMS)
#endif

inline make_claim(id) {
	row.status = claimed;
	row.by = id;
#ifdef WEAK_CLOCK
	row.at = clock;
#else
	row.at = (clock > row.at -> clock : row.at + 1);
#endif
	row.lease = true;
	row.taken = false;
	row.n++;
	clock++
}

#ifdef WEAK_ACK_MOVE
#define SETTLED moving
#else
#define SETTLED settled
#endif

/* An interrupted row is settled instead of becoming pending. The interruption ends with the row. */
inline end_claim(next) {
	row.status = (row.interrupted && next == pending -> settled : next);
	row.lease = false;
	row.taken = false;
	row.interrupted = false
}

inline record(claim, after) {
	CHECK(I2, claim == row.n);
	CHECK(I4, !counted[claim]);
	counted[claim] = true;
#ifdef WEAK_ACK_NULL
	row.at = 0;
#endif
	end_claim(after)
}

inline release() { end_claim(pending) }

/* The event is fired with a delivery. If its receiver is declared later, a replay creates it. */
active proctype Application() {
	do
	:: d_step { row.status == none && !replay[0] && !replay[1] -> row.status = pending }
	od
}

inline forget_claim() {
	counted[relay[me].n] = false;
	relay[me].at = 0;
	relay[me].n = 0;
	relay[me].sent = false
}

active [2] proctype Relay() {
	byte me = _pid - 1;
	do
	:: d_step { !relay[me].n && ROOM && (row.status == pending || EXPIRED) ->
		make_claim(RELAY_ID);
		relay[me].at = row.at;
		relay[me].n = row.n }
	:: d_step { relay[me].n && !relay[me].sent ->
		queue[relay[me].n].by = RELAY_ID;
		queue[relay[me].n].at = relay[me].at;
		relay[me].sent = true }
	/* It releases the row, although the queue may have the message. */
	:: d_step { FAULTS && relay[me].n && RELEASES(RELAY_ID, relay[me].at) -> release(); forget_claim() }
	/* It fails the delivery, because the receiver crashes its workers. */
	:: d_step { FAULTS && relay[me].n && HOLDS(RELAY_ID, relay[me].at) -> record(relay[me].n, SETTLED); forget_claim() }
	/* It has finished, or it is killed. */
	:: d_step { relay[me].n && (FAULTS || relay[me].sent || relay[me].n != row.n || row.status != claimed) -> forget_claim() }
	od
}

inline take(message) {
	CHECK(I1, !(worker[1 - me].phase == running && worker[1 - me].lease));
	CHECK(I3, message == row.n);
	CHECK(I12, !row.interrupted);
#ifndef WEAK_TAKE_KEEPS
	make_claim(WORKER_ID);
#endif
	row.taken = true;
	worker[me].phase = running;
	worker[me].at = row.at;
	worker[me].n = row.n;
	worker[me].lease = true
}

#define RECEIVES(k) (worker[me].phase == idle && queue[k].by && TAKES(queue[k].by, queue[k].at))
#ifdef WEAK_TAKE_TWICE
#define TAKE(k) d_step { RECEIVES(k) && UNINTERRUPTED -> worker[me].phase = looked; worker[me].n = k }
#else
#define TAKE(k) d_step { RECEIVES(k) && UNINTERRUPTED && ROOM -> take(k) }
#endif
#define REFUSE(k) d_step { RECEIVES(k) && !UNINTERRUPTED && !row.taken -> release() }

#ifdef WEAK_TAKE_RUNS
#define RUNS_HERE false
#else
#define RUNS_HERE (worker[0].n == row.n || worker[1].n == row.n)
#endif

/* An ack that did not find its row looks for the claim in both tables. A row that is still
 * there was locked, so the worker sends the ack again. */
#ifdef WEAK_ACK_BUSY
#define BUSY false
#else
#define BUSY (row.status == claimed && row.by == WORKER_ID && row.at == worker[me].at)
#endif
#ifdef WEAK_ACK_HISTORY
#define IN_HISTORY false
#else
#define IN_HISTORY counted[worker[me].n]
#endif

inline forget_run() {
	counted[worker[me].n] = counted[worker[me].n] && late.n == worker[me].n; /* only a late ack still needs it */
	worker[me].phase = idle;
	worker[me].at = 0;
	worker[me].n = 0;
	worker[me].lease = false
}

#define MINE(guard) guard(WORKER_ID, worker[me].at)
#define ENDED (worker[me].phase == running || worker[me].phase == acking)
inline go_on(next) { worker[me].phase = next; worker[me].lease = false }

active [2] proctype Worker() {
	byte me = _pid - 3;
	do
	:: EACH(TAKE)
	/* A relay has claimed an interrupted row again, because its worker was killed. */
	:: EACH(REFUSE)
#ifdef WEAK_TAKE_TWICE
	:: d_step { worker[me].phase == looked && ROOM -> take(worker[me].n) }
#endif
	/* The answer to a take was lost. The worker releases a row that it holds and does not run. */
	:: d_step { FAULTS && worker[me].phase == idle && HOLDS(WORKER_ID, row.at) && !RUNS_HERE -> release() }
	:: d_step { FAULTS && worker[me].phase == running && MINE(EXTENDS) -> row.lease = true; worker[me].lease = true }
	:: d_step { FAULTS && worker[me].phase == running && MINE(RELEASES) -> release(); forget_run() }
	/* The ack records a success or a failure. */
	:: d_step { ENDED && MINE(ACKS) -> record(worker[me].n, SETTLED); forget_run() }
	:: d_step { FAULTS && ENDED && MINE(ACKS) -> record(worker[me].n, pending); forget_run() }
	/* The same, and the answer is lost. */
	:: d_step { FAULTS && ENDED && MINE(ACKS) -> record(worker[me].n, SETTLED); go_on(acking) }
	:: d_step { FAULTS && ENDED && MINE(ACKS) -> record(worker[me].n, pending); go_on(acking) }
	/* The ack is late. */
	:: d_step { FAULTS && ENDED && !late.n ->
		late.by = WORKER_ID;
		late.at = worker[me].at;
		late.n = worker[me].n;
		go_on(acking) }
	/* The ack does not find its row. */
	:: d_step { ENDED && !MINE(ACKS) -> go_on(asking) }
	:: d_step { worker[me].phase == asking && BUSY && (FAULTS || !late.locks) -> go_on(acking) }
	:: d_step { worker[me].phase == asking && !BUSY && IN_HISTORY -> forget_run() }
	:: d_step { worker[me].phase == asking && !BUSY && !IN_HISTORY ->
		CHECK(I6, !counted[worker[me].n] && !(row.status == claimed && row.n == worker[me].n));
		forget_run() }
	/* It is killed. */
	:: d_step { FAULTS && worker[me].phase != idle -> forget_run() }
	od
}

#define RUNS(i) (worker[i].phase == running && worker[i].n == row.n)

active [2] proctype Operator() {
	byte me = _pid - 5;
	do
	:: d_step { FAULTS && CANCELS -> CHECK(I7, !RUNS(0) && !RUNS(1)); end_claim(settled) }
	:: d_step { FAULTS && row.status == claimed && row.taken && !late.locks -> row.interrupted = true }
	:: d_step { FAULTS && RETRIES ->
		CHECK(I7, !RUNS(0) && !RUNS(1));
#ifdef WEAK_RETRY_AT
		row.at = 0;
#endif
		row.status = pending }
	/* A replay locks the event, and then looks into both tables at one moment. */
#ifdef WEAK_REPLAY_LOOKS
	:: d_step { FAULTS && !EVENT_LOCKED && row.status != settled -> replay[me] = 1 }
	:: d_step { replay[me] == 1 -> replay[me] = (OWED -> 0 : 2) }
#else
	:: d_step { FAULTS && !replay[me] && !EVENT_LOCKED && !OWED && row.status != settled -> replay[me] = 2 }
#endif
	/* Then it creates the delivery. The unique key refuses a second one in table delivery only. */
	:: d_step { replay[me] == 2 ->
		CHECK(I8, row.status == none || OWED);
		row.status = (OWED -> row.status : pending);
		replay[me] = 0 }
	od
}

/* Without faults, a lease expires only if no process can use it any more. */
#define SENDS(i) (relay[i].n == row.n && !relay[i].sent)
#define IN_USE (queue[row.n].by || SENDS(0) || SENDS(1) || worker[0].n == row.n || worker[1].n == row.n)

inline forget_late() {
	counted[late.n] = counted[late.n] && (worker[0].n == late.n || worker[1].n == late.n);
	late.by = 0;
	late.at = 0;
	late.n = 0;
	late.locks = false
}

active proctype Database() {
	do
	:: d_step { row.status == claimed && row.lease && (FAULTS || !IN_USE) ->
		row.lease = false;
		worker[0].lease = false;
		worker[1].lease = false }
#ifndef STEADY
	:: d_step { FAULTS && clock > 1 -> clock = 1 }
#endif
	/* A late ack locks the row. Then it commits, or it is rolled back. */
	:: d_step { late.n && ACKS(late.by, late.at) -> late.locks = true }
	:: d_step { late.locks -> record(late.n, SETTLED); forget_late() }
	:: d_step { late.locks -> record(late.n, pending); forget_late() }
	:: d_step { late.n -> forget_late() }
#ifdef WEAK_ACK_MOVE
	:: d_step { row.status == moving -> row.status = settled }
#endif
	od
}

#define LOSE(k) d_step { FAULTS && queue[k].by -> queue[k].by = 0; queue[k].at = 0 }

active proctype Queue() {
	do
	:: EACH(LOSE)
	od
}

#ifdef CALM
active proctype Faults() { calm = true }

ltl I5 { [] (calm -> <> !OWED) }
#endif
