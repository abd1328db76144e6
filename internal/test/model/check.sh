#!/usr/bin/env bash
# Checks all states of the models in the .pml files, and then each model with one weakened
# guard at a time. It prints a table, and fails if a result differs from the expected one.
#
#   check.sh         all guards, 3 minutes
#   check.sh brief   some of the guards, for make test-system
#   check.sh flow    all guards of flow.pml
#   check.sh many    all guards of many.pml
#   check.sh full    all guards and larger models, several minutes and 1 GB of memory
#
# It needs spin and a C compiler. `make model` installs both.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
model=$here/waybill.pml
cc=${CC:-gcc}
die() { printf 'model: %s\n' "$*" >&2; exit 1; }
for program in spin "$cc"; do
	command -v "$program" >/dev/null || die "$program is not installed: run 'make model'"
done

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
failed=0

# check EXPECTED NAME MACRO... prints one line. EXPECTED is the invariant that breaks, or
# "holds". The search for a mistake is breadth first, so that it finds the shortest example.
check() {
	local expected=$1 name=$2 began=$SECONDS found=unknown steps=- states build args
	shift 2
	case "$expected $*" in
	*-DCALM*) build=(-O1) args=(-a -w20) ;;
	holds*) build=(-O1 -DSAFETY) args=(-E -w21) ;;
	*) build=(-O0 -DSAFETY -DBFS) args=(-E -w18) ;;
	esac
	spin -P"$cc -std=gnu99 -E -x c" -a "$@" "$model" >out 2>&1 || { cat out >&2; die "$name: spin refuses the model"; }
	"$cc" -w -DNOFAIR "${build[@]}" -o pan pan.c
	./pan -n -m100000 "${args[@]}" >out

	if grep -q 'errors: [1-9]' out; then
		found=$(sed -n 's/^pan:1: assertion violated \(I[0-9]*\) .*/\1/p; s/^pan:1: acceptance cycle.*/I5/p' out)
		[ "$found" = I5 ] || steps=$(($(sed -n 's/^pan:1: .*(at depth \([0-9]*\)).*/\1/p' out) + 1))
	elif grep -q 'errors: 0' out && ! grep -qE 'not completed|max search depth too small|out of memory' out; then
		found=holds
	fi
	states=$(sed -n 's/^ *\([0-9e.+]*\) states, stored.*/\1/p' out)
	printf '%-56s %-8s %-7s %9s %6s %4s\n' "$name" "$expected" "$found" "$states" "$steps" $((SECONDS - began))
	if [ "$found" != "$expected" ]; then
		grep -v '^ *$' out >&2
		failed=1
	fi
}

# flow is check for the model of order and concurrency.
flow() { model=$here/flow.pml check "$1" "flow, $2" "${@:3}"; }

# many is check for the model of calls with several events.
many() { model=$here/many.pml check "$1" "many, $2" "${@:3}"; }

brief() {
	check holds "all guards" -DCLAIMS=4
	check holds "all guards, the faults end" -DCALM -DCLAIMS=4
	check I3 "take: does not compare claimed_at" -DWEAK_TAKE_AT
	check I8 "replay: looks into one table after the other" -DWEAK_REPLAY_LOOKS
	flow holds "all guards"
}

all() {
	check holds "all guards" -DCLAIMS=4
	check holds "all guards, shared ids" -DSHARED -DCLAIMS=4
	check holds "all guards, the faults end" -DCALM -DCLAIMS=5
	check I1 "claim: also while the lease is valid" -DWEAK_CLAIM_LEASE
	check I5 "claim: never after the lease has expired" -DWEAK_CLAIM_EXPIRED -DCALM
	check I3 "claim: claimed_at is now, and the clock is set back" -DWEAK_CLOCK
	check holds "claim: claimed_at is now, and the clock is never set back" -DWEAK_CLOCK -DSTEADY
	check I1 "take: compares the status only" -DWEAK_TAKE_CLAIM
	check I3 "take: does not compare claimed_at" -DWEAK_TAKE_AT
	check I1 "take: keeps the relay's claim" -DWEAK_TAKE_KEEPS
	check I3 "take: reads the row, then writes it" -DWEAK_TAKE_TWICE
	check I7 "take: releases a row that another slot runs" -DWEAK_TAKE_RUNS -DSHARED
	check I1 "extend: does not compare the claim" -DWEAK_EXTEND
	check I7 "release: does not compare the claim" -DWEAK_RELEASE
	check I4 "ack: compares the id only" -DWEAK_ACK_ID
	check I4 "ack: does not compare the status" -DWEAK_ACK_STATUS
	check I2 "ack: compares the status only" -DWEAK_ACK_CLAIM
	check I2 "ack: does not compare claimed_at" -DWEAK_ACK_AT
	check I3 "ack: sets claimed_at to null" -DWEAK_ACK_NULL
	check I8 "ack: deletes the row, then writes the history" -DWEAK_ACK_MOVE
	check I6 "ack: does not look for its claim in the history" -DWEAK_ACK_HISTORY
	check I6 "ack: treats a locked row as lost" -DWEAK_ACK_BUSY
	check I7 "cancel: also deletes running rows" -DWEAK_CANCEL
	check I12 "take: ignores an interruption" -DWEAK_INTERRUPTED_TAKE
	check I7 "retry: also claimed rows" -DWEAK_RETRY
	check I3 "retry: resets claimed_at" -DWEAK_RETRY_AT
	check I8 "replay: does not lock the event" -DWEAK_REPLAY_LOCK
	check I8 "replay: looks into one table after the other" -DWEAK_REPLAY_LOOKS
	all_flow
	all_many
}

all_many() {
	many holds "all guards"
	many I7 "mark: does not check the leader's claim" -DWEAK_MARK_CLAIM
	many I9 "mark: continues behind a locked row" -DWEAK_MARK_GAP
	many I12 "mark: ignores an interruption" -DWEAK_MARK_INTERRUPTED
	many I2 "end: does not check the leader's claim" -DWEAK_END_CLAIM
	many I13 "end: a failed call costs its leader an attempt" -DWEAK_END_BLAME
	many I7 "cancel: also deletes followers" -DWEAK_CANCEL_FOLLOWER
	many I7 "cancel: trusts its snapshot of the leader" -DWEAK_CANCEL_SNAPSHOT
}

all_flow() {
	local kind
	for kind in ONE_KEY SKIP_FAILED UNORDERED TWO_KEYS; do
		flow holds "all guards, $kind" -D$kind
		flow holds "all guards, $kind, the faults end" -D$kind -DCALM
	done
	flow I9 "fire: does not lock the key" -DWEAK_FIRE_LOCK
	flow I9 "fire: draws the id before it has the lock" -DWEAK_FIRE_ID
	flow I5 "fire: writes no note" -DWEAK_FIRE_NOTE -DCALM
	flow I11 "claim: does not lock the receiver" -DWEAK_CLAIM_LOCK -DTWO_KEYS
	flow I10 "claim: does not wait for the key's run" -DWEAK_CLAIM_RUN
	flow I11 "claim: does not count queued rows" -DWEAK_CLAIM_QUEUED -DUNORDERED
	flow I9 "claim: takes the successor of a locked row" -DWEAK_CLAIM_SUCCESSOR
	flow I5 "claim: deletes notes that it has not read" -DWEAK_CLAIM_NOTES -DCALM
	flow I5 "claim: ignores the first id of a note" -DWEAK_CLAIM_FIRST -DUNORDERED -DCALM
	flow I5 "claim: holds a row below the key's first id" -DWEAK_CLAIM_HOLD -DCALM
	flow I9 "head: a pending one does not block" -DWEAK_HEAD_OWED
	flow I9 "head: a failed one does not block" -DWEAK_HEAD_FAILED
	flow I9 "head: looks into one table after the other" -DWEAK_HEAD_TWICE
	flow I9 "head: a failed one is kept only with held rows" -DWEAK_HEAD_KEPT
	flow I5 "ack: no timer replaces a lost note" -DWEAK_TIMER -DCALM
	flow I9 "retry: makes a held row an ordinary one" -DWEAK_RETRY_HELD
	flow I5 "cancel: writes no note" -DWEAK_CANCEL_NOTE -DCALM
}

full() {
	all
	check holds "all guards, 5 claims" -DCLAIMS=5
	check holds "all guards, shared ids, 5 claims" -DSHARED -DCLAIMS=5
	flow holds "all guards, ONE_KEY, 3 rows" -DROWS=3
	flow holds "all guards, UNORDERED, 3 rows" -DUNORDERED -DROWS=3
}

printf '%-56s %-8s %-7s %9s %6s %4s\n' model expected found states steps s
case ${1:-all} in
all | brief | full) "${1:-all}" ;;
flow | many) "all_$1" ;;
*) die "usage: check.sh [brief|flow|many|full]" ;;
esac
[ "$failed" -eq 0 ] || die "a result differs from the expected one"
