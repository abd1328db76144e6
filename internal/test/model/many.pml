/*
 * Calls of OnMany, for one ordered key with three deliveries. waybill.pml checks claims and messages, and flow.pml how a
 * key takes turns, so here a relay simply claims the first unfinished row. There are two workers, which can be killed
 * or lose their lease at any time, and an operator who cancels and interrupts. The event BAD fails each call that has
 * it, and every delivery has one attempt. docs/protocol.md lists the invariants, and check.sh the WEAK macros.
 */
#define ROWS 3
#define CLAIMS 3
#define BAD 2

mtype = { pending, queued, running, succeeded, failed, cancelled };

mtype status[ROWS] = pending;
byte claim[ROWS];         /* of the last take; never repeats */
byte leader[ROWS], mark[ROWS];
byte limit[ROWS] = ROWS;
bool interrupted[ROWS];
byte claims;

/* Only the invariants read these. */
byte called;              /* the rows in the call that has a valid lease, as bits */
byte handled;             /* the rows that a receiver has seen */
bool I2 = true, I7 = true, I9 = true, I12 = true, I13 = true;

#define has(set, r) ((set >> r) & 1)
#define open(r) (status[r] == pending || status[r] == queued || status[r] == running)
#define first(r) ((r < 1 || !open(0)) && (r < 2 || !open(1)))
#define holds (status[own] == running && claim[own] == mine)
#define follows(r) (status[r] == pending && status[leader[r]] == running && claim[leader[r]] == mark[r])
#define pick(r) if :: r = 0 :: r = 1 :: r = 2 fi

active proctype relay() {
	byte r;
	do
	:: atomic {
		pick(r);
		if
		:: status[r] == pending && first(r) -> status[r] = queued
		:: status[r] == running -> status[r] = queued; called = 0 /* its lease has expired */
		:: status[r] == queued && interrupted[r] -> status[r] = cancelled
		:: else
		fi;
		r = 0
	}
	od
}

active [2] proctype worker() {
	byte own, mine, rows, size, r;
	bool gap;
idle:
	atomic { /* take */
		own = 0; mine = 0; rows = 0; size = 0; r = 0; gap = false;
		if
		:: status[0] == queued && !interrupted[0] && claims < CLAIMS -> own = 0
		:: status[1] == queued && !interrupted[1] && claims < CLAIMS -> own = 1
		:: status[2] == queued && !interrupted[2] && claims < CLAIMS -> own = 2
		fi;
		claims++; mine = claims; claim[own] = mine; status[own] = running;
		rows = 1 << own; size = 1; called = rows
	}
	atomic { /* mark, and start the call */
#ifndef WEAK_MARK_CLAIM
		if :: !holds -> goto idle :: else fi;
#endif
		for (r : own + 1 .. ROWS - 1) {
			if
			:: status[r] != pending
			:: status[r] == pending -> /* it is locked, or can't join */
#ifndef WEAK_MARK_GAP
				gap = true
#else
				skip
#endif
			:: status[r] == pending && size < limit[own] && size < limit[r] ->
				if
#ifndef WEAK_MARK_INTERRUPTED
				:: interrupted[r] -> gap = true
#endif
				:: else ->
					I12 = !interrupted[r]; assert(I12);
					leader[r] = own; mark[r] = mine;
					if :: !gap -> rows = rows | (1 << r); size++ :: else fi
				fi
			fi
		}
		if :: !holds -> goto idle :: else fi;
		called = rows; handled = handled | rows;
		I9 = !has(rows, 2) || has(handled, 1) || !open(1); assert(I9)
	}
	atomic { /* end */
		if
		:: goto idle /* killed */
#ifdef WEAK_END_CLAIM
		:: true
#else
		:: holds
#endif
		fi;
		I2 = holds; assert(I2);
		for (r : own .. ROWS - 1) {
			if
			:: has(rows, r) ->
				if
				:: !has(rows, BAD) -> status[r] = succeeded
				:: has(rows, BAD) && interrupted[r] -> status[r] = cancelled
#ifdef WEAK_END_BLAME
				:: has(rows, BAD) && !interrupted[r] && r == own -> status[r] = failed
#else
				:: has(rows, BAD) && !interrupted[r] && size == 1 -> status[r] = failed
#endif
				:: else -> status[r] = pending; limit[r] = (size + 1) / 2
				fi;
				I13 = status[r] != failed || r == BAD; assert(I13)
			:: else
			fi
		}
		called = 0;
		goto idle
	}
}

/* As in PostgreSQL, a cancel reads the leader from its snapshot, and only sees the newest version of the row it locks. */
active proctype operator() {
	byte r, seen;
	bool followed;
	do
	:: atomic {
		pick(r);
		seen = mark[r];
#ifndef WEAK_CANCEL_FOLLOWER
		followed = follows(r)
#endif
	   }
	   atomic {
#ifndef WEAK_CANCEL_SNAPSHOT
		followed = followed || mark[r] != seen;
#endif
		if
		:: (status[r] == pending || status[r] == queued) && !followed ->
			I7 = !has(called, r); assert(I7);
			status[r] = cancelled
		:: status[r] == running || (open(r) && followed) -> interrupted[r] = true
		:: true
		fi;
		r = 0; seen = 0; followed = false
	   }
	od
}
