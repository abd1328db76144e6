/*
 * Order and concurrency as a model for Spin: one receiver, its keys and their deliveries. It builds
 * on waybill.pml, which shows that one delivery has one run at a time. So a claimed row is simply
 * queued or running here.
 *
 *   I5   no key is stranded: when the faults end, every delivery is settled
 *   I9   a run of an ordered key starts only after all deliveries that were committed before it
 *   I10  two runs of an ordered key never overlap
 *   I11  no more deliveries run than a concurrency allows
 *
 * A claim is a transaction at READ COMMITTED. Each of its reads is one step, and sees what others
 * have committed until then. Its writes are one step, because they commit together.
 *
 * Producers roll back, and relays are killed during a claim. Runs fail, rows are released and leases
 * expire. The note of an ack is lost. Operators retry and cancel, and other sessions lock rows.
 *
 * The receiver has one ordered key and two deliveries, unless these options change it:
 *
 *   -DSKIP_FAILED  a failed delivery does not block the key
 *   -DUNORDERED    the key has no order, and a concurrency
 *   -DTWO_KEYS     two keys without order share the concurrency of the receiver
 *   -DROWS=3       one more delivery
 *   -DCALM         the faults end at some time, and then every path must settle all deliveries
 *
 * The model has no rates, because it has no clock. It also lacks the last look at an idle key, and
 * the hourly look at a blocked one. So a key that needs them counts as stranded.
 */

#ifndef ROWS
#define ROWS 2
#endif

#if ROWS == 2
#define ANY(is) (is(1) || is(2))
#elif ROWS == 3
#define ANY(is) (is(1) || is(2) || is(3))
#else
#error "ROWS is 2 or 3"
#endif

#if defined(UNORDERED)
#define ORDERED false
#define PER_KEY (ROWS - 1)
#define WHOLE ROWS
#elif defined(TWO_KEYS)
#define ORDERED false
#define PER_KEY ROWS
#define WHOLE 1
#else
#define ORDERED true
#define PER_KEY 1
#define WHOLE ROWS
#endif

#ifdef TWO_KEYS
#define KEY_OF(id) ((id) % 2)
#else
#define KEY_OF(id) 0
#endif

#ifdef SKIP_FAILED
#define SKIPS true
#else
#define SKIPS false
#endif

/* A row. Backoff and due are ordinary pending rows. Failed and settled ones are in the history. */
mtype = { absent, held, backoff, due, queued, running, failed, settled }
mtype = { no_turn, soon, at_once }                       /* the next turn of a key; soon is the timer */
mtype = { idle, noted, halfway, counted, chosen }        /* a claim */
mtype = { nothing, for_room, for_run, for_head }         /* why a key waits */

/* Sets of rows are bits. Id 0 means no row. Only the invariants read Row.after and in_order. */
typedef Row { mtype status = absent; byte after }
typedef Key { mtype turn = no_turn; byte head, claims, from }
typedef Producer { bool begun, locks; byte id }
typedef Claim {
	mtype phase = idle; mtype waits = nothing; bit key;
	byte note, ordinary, head, claims, from, pick, next
}

/* All notes of a key are one number: the lowest first_id, NO_ID if none has one, or 0 without a note. */
#define NO_ID (ROWS + 1)

Row row[ROWS + 1];
Key state[2];
byte note[2];
byte in_order;               /* the rows that the next one must wait for */
Producer producer[2];
Claim relay[2];
byte drawn;                  /* the sequence of ids */
bool calm;                   /* there are no more faults */
bool I9 = true, I10 = true, I11 = true;
byte i, n, m;                /* within one step */

#define CHECK(invariant, holds) invariant = (holds); assert(invariant)
#define BIT(id) (1 << (id))
#define IS(id, s) (row[id].status == s)
#define CLAIMED(id) (IS(id, queued) || IS(id, running))
#define PENDING(id) (IS(id, held) || IS(id, backoff) || IS(id, due))
#define UNSETTLED(id) (!IS(id, absent) && !IS(id, settled))
#define ALL_ROWS for (i : 1 .. ROWS)
#define STEP(guard, action) d_step { (guard) -> action; i = 0; n = 0; m = 0 }
#define ADD_NOTE(k, first) note[k] = (note[k] == 0 || first < note[k] -> first : note[k])

/* Later rows no longer wait for this one. If an operator retries it, it runs late. */
inline leave_order() {
	ALL_ROWS { row[i].after = row[i].after & ~BIT(id) }
	row[id].after = 0; in_order = in_order & ~BIT(id)
}

/* Producers */

#define P producer[me]
#define OTHER producer[1 - me]

#ifdef WEAK_FIRE_LOCK
#define NEEDS_LOCK false
#else
#define NEEDS_LOCK (ORDERED && !P.locks)
#endif

#ifdef WEAK_FIRE_ID
#define MAY_DRAW true
#else
#define MAY_DRAW (!NEEDS_LOCK)
#endif

inline end_transaction() { P.begun = false; P.locks = false; P.id = 0 }

inline commit() {
	row[P.id].after = in_order;
	in_order = (ORDERED -> in_order | BIT(P.id) : 0);
	row[P.id].status = held;
#ifndef WEAK_FIRE_NOTE
	ADD_NOTE(KEY_OF(P.id), P.id);
#endif
	end_transaction()
}

/* Both producers are alike, and so are both relays. So the second one begins only beside the first. */
#define MAY_BEGIN (!calm && !P.begun && drawn < ROWS && (me == 0 || OTHER.begun))

proctype produce(bit me) {
	do
	:: STEP(MAY_BEGIN, P.begun = true)
	:: STEP(P.begun && NEEDS_LOCK && !OTHER.locks, P.locks = true)
	:: STEP(P.begun && P.id == 0 && drawn < ROWS && MAY_DRAW, drawn++; P.id = drawn)
	:: STEP(P.id != 0 && !NEEDS_LOCK, commit())
	:: STEP(P.begun, end_transaction()) /* rollback */
	od
}

/* Relays */

#define C relay[me]
#define K state[C.key]

#ifdef WEAK_CLAIM_LOCK
#define UNLOCKED true
#else
#define UNLOCKED (relay[1 - me].phase == idle)
#endif

#ifdef WEAK_CLAIM_QUEUED
#define COUNTS(id) IS(id, running)
#else
#define COUNTS(id) CLAIMED(id)
#endif

#define DUE_0(id) (IS(id, due) && KEY_OF(id) == 0)
#define DUE_1(id) (IS(id, due) && KEY_OF(id) == 1)
#define HAS_WORK(k) (note[k] != 0 || state[k].turn == at_once || (k == 0 -> ANY(DUE_0) : ANY(DUE_1)))

inline end_claim() {
	C.phase = idle; C.waits = nothing; C.key = 0;
	C.note = 0; C.ordinary = 0; C.head = 0; C.claims = 0; C.from = 0; C.pick = 0; C.next = 0
}

/* Without faults a claim waits for the runs, because polling alone would be a path without an end. */
#define MAY_CLAIM(k) (C.phase == idle && (me == 0 || relay[0].phase != idle) && UNLOCKED && HAS_WORK(k) && !(calm && ANY(CLAIMED)))

inline read_notes(k) {
	ALL_ROWS { C.ordinary = C.ordinary | (IS(i, due) && KEY_OF(i) == k -> BIT(i) : 0) }
	C.phase = noted; C.key = k; C.note = note[k]; note[k] = 0
}

#ifdef WEAK_HEAD_FAILED
#define BLOCKS(id) false
#else
#define BLOCKS(id) (IS(id, failed) && !SKIPS)
#endif

/* One statement looks for the head among the deliveries and in the history. */
inline read_state() {
	C.phase = counted; C.head = K.head; C.from = K.from;
#ifndef WEAK_CLAIM_FIRST
	C.from = (C.note != 0 && C.note < C.from -> C.note : C.from);
#endif
	n = 0; m = 0;
	ALL_ROWS {
		m = m + COUNTS(i);
		if
		:: (K.claims & BIT(i)) && COUNTS(i) -> C.claims = C.claims | BIT(i); n++
		:: else
		fi
	}
#ifdef WEAK_CLAIM_RUN
	n = (IS(C.head, running) -> 0 : n);
#endif
	if
	:: n >= PER_KEY -> C.waits = for_run
#ifndef WEAK_HEAD_OWED
	:: n < PER_KEY && IS(C.head, backoff) -> C.waits = for_head
	:: n < PER_KEY && (IS(C.head, due) || IS(C.head, held)) -> C.pick = C.head
#endif
#ifdef WEAK_HEAD_TWICE
	:: n < PER_KEY && IS(C.head, failed) -> C.phase = halfway
#else
	:: n < PER_KEY && BLOCKS(C.head) -> C.waits = for_head
#endif
	:: else
	fi;
	C.waits = (C.waits == nothing && m >= WHOLE -> for_room : C.waits)
}

/* The first two of the key's held rows and of the ordinary rows that the claim has read. */
inline read_held() {
	C.phase = chosen; n = 0;
	ALL_ROWS {
		if
		:: (IS(i, held) && KEY_OF(i) == C.key && i >= C.from) || (C.ordinary & BIT(i)) ->
			C.next = (n != 0 && C.next == 0 -> i : C.next);
			n = (n == 0 -> i : n)
		:: else
		fi
	}
#ifdef WEAK_CLAIM_HOLD
	C.from = (n > C.from -> n : C.from);
#else
	C.from = (n != 0 -> n : C.from);
#endif
	C.pick = (C.waits != nothing -> 0 : (C.pick != 0 -> C.pick : n))
}

/*
 * The row is skipped if another session locks it, or if an operator has cancelled it since the read.
 * The state counts it as claimed all the same, until the next turn.
 */
inline write(locked) {
	ALL_ROWS { row[i].status = ((C.ordinary & BIT(i)) && IS(i, due) && !(locked && i == C.pick) -> held : row[i].status) }
	n = C.pick;
#ifdef WEAK_CLAIM_SUCCESSOR
	n = (locked && PENDING(C.next) -> C.next : n);
#endif
	row[n].status = (PENDING(n) && !(locked && n == C.pick) -> queued : row[n].status);
	K.head = C.head; K.claims = C.claims; K.from = C.from;
	if
	:: n != 0 ->
		K.head = (ORDERED -> n : 0); K.claims = K.claims | BIT(n);
		K.turn = (ORDERED || C.next == 0 -> soon : at_once)
	:: C.waits == for_room -> K.turn = at_once
	:: C.waits == for_run || (n == 0 && C.waits == nothing && C.claims != 0) -> K.turn = soon
#ifdef WEAK_HEAD_KEPT
	:: C.waits == for_head && (IS(C.from, held) || !IS(C.head, failed)) -> K.turn = no_turn
#else
	:: C.waits == for_head -> K.turn = no_turn
#endif
	:: else -> K.turn = no_turn; K.head = 0 /* the key is idle */
	fi;
#ifdef WEAK_CLAIM_NOTES
	note[C.key] = 0;
#endif
	end_claim()
}

inline roll_back() {
	if
	:: C.note != 0 -> ADD_NOTE(C.key, C.note)
	:: else
	fi;
	end_claim()
}

proctype claim(bit me) {
	do
	:: STEP(MAY_CLAIM(0), read_notes(0))
	:: STEP(MAY_CLAIM(1), read_notes(1))
	:: STEP(C.phase == noted, read_state())
#ifdef WEAK_HEAD_TWICE
	:: STEP(C.phase == halfway, C.phase = counted; C.waits = (BLOCKS(C.head) -> for_head : C.waits))
#endif
	:: STEP(C.phase == counted, read_held())
	:: STEP(C.phase == chosen, write(false))
	:: STEP(!calm && C.phase == chosen && C.pick != 0, write(true))
	:: STEP(!calm && C.phase != idle, roll_back()) /* the relay is killed */
	od
}

/* Workers and operators */

inline take() {
	row[id].status = running; n = 0; m = 0;
	ALL_ROWS { m = m + IS(i, running); n = n + (IS(i, running) && KEY_OF(i) == KEY_OF(id)) }
	CHECK(I10, !ORDERED || n == 1);
	CHECK(I11, n <= PER_KEY && m <= WHOLE);
	CHECK(I9, row[id].after == 0)
}

inline ack(outcome, noting) {
	row[id].status = outcome;
	if
	:: outcome == settled || (outcome == failed && SKIPS) -> leave_order()
	:: else
	fi;
	if
	:: noting -> ADD_NOTE(KEY_OF(id), NO_ID)
	:: else
	fi
}

inline cancel() {
	row[id].status = settled;
#ifndef WEAK_CANCEL_NOTE
	ADD_NOTE(KEY_OF(id), NO_ID);
#endif
	leave_order()
}

#define ACK(guard, outcome) STEP(guard, ack(outcome, true)) :: STEP(guard, ack(outcome, false))

proctype change(byte id) {
	do
	:: STEP(IS(id, queued), take())
	:: ACK(IS(id, running), settled)
	:: ACK(!calm && IS(id, running), backoff)
	:: ACK(!calm && IS(id, running), failed)
	:: STEP(IS(id, backoff), row[id].status = due)
	:: STEP(!calm && CLAIMED(id), row[id].status = due)                         /* release */
	:: STEP(!calm && IS(id, running), row[id].status = queued)                  /* a claim after the lease */
	:: STEP(IS(id, failed) || (!calm && IS(id, settled)), row[id].status = due) /* retry */
#ifdef WEAK_RETRY_HELD
	:: STEP(IS(id, held), row[id].status = due)
#endif
	:: STEP(IS(id, failed) || (!calm && (PENDING(id) || IS(id, queued))), cancel())
	od
}

init {
	atomic {
		run produce(0); run produce(1); run claim(0); run claim(1);
		ALL_ROWS { run change(i) }
		i = 0
	}
	do
#ifndef WEAK_TIMER
	:: STEP(state[0].turn == soon, state[0].turn = at_once)
	:: STEP(state[1].turn == soon, state[1].turn = at_once)
#endif
#ifdef CALM
	:: STEP(!calm, calm = true)
#endif
	od
}

#ifdef CALM
never {
	do
	:: true
	:: calm && ANY(UNSETTLED) -> break
	od;
accept:
	do
	:: ANY(UNSETTLED)
	od
}
#endif
