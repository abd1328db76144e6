# The build, the demo and `make test` need only Go and make. Targets that use servers start them on loopback, and as
# root install the Debian packages that CONTRIBUTING.md lists.

GO     ?= go
BIN    ?= bin
SERVICES = ./internal/test/services/services.sh

# Options of the tests, as in: make test PKG=./relay RUN=TestWindow
PKG    ?= ./...
RUN    ?= .
ARGS   ?=

# A short run only uses PostgreSQL and MariaDB for the stores' own suites, and SQLite for the tests above them.
SHORT  ?= $(if $(and $(ALL),$(filter .,$(RUN))),true,false)

# CI leaves it to the nightly run to repeat suites on other setups of the servers. See services.Repeat.
REPEATS ?= $(if $(and $(ALL),$(filter file,$(origin RUN))),false,true)

# How many packages `make test` compiles or tests at the same time. One more than the cores, because tests also wait.
JOBS   ?= $(shell expr $$(getconf _NPROCESSORS_ONLN) + 1)

# System tests run one package at a time on each of these sets of servers. With many cores, try SETS='1 2 3 4 5'.
SETS   ?= $(if $(ALL),1 2 3,1)

# `make soak LONGER=10` multiplies the length of random tests and of loads.
LONGER ?= 1

# The queue of `make demo`: asynq or local. With ARGS='--store postgres://…' also river:
BACKEND ?= asynq

# SQLite is C code translated to Go, with its own memory, which the race detector does not watch. Checks of
# its pointers make the tests three times slower, and checks of its accesses do so again.
RACEFLAGS = -gcflags=modernc.org/...=-d=checkptr=0 \
	-gcflags=modernc.org/sqlite/lib=-race=false -gcflags=modernc.org/libc/...=-race=false

# The JSON Lines file of `make bench-payloads`
PAYLOADS ?= $(BIN)/github-webhooks.jsonl

# The newest release of Go that Waybill is tested with. The go command downloads it from the module proxy.
NEWEST_GO ?= go1.27.3

# The archives of `make dist`
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# This starts the servers and sets WAYBILL_TEST_POSTGRES, WAYBILL_TEST_MYSQL, WAYBILL_TEST_REDIS and WAYBILL_TEST_AMQP.
WITH_SERVICES = env="$$($(SERVICES) up)" || exit 1; eval "$$env"

WITH_TOOLS = $(SERVICES) tools || exit 1; $(WITH_SERVICES)

# Measurements need a PostgreSQL that waits for the disk. Tests do not.
WITH_DURABLE_SERVICES = export WAYBILL_SERVICES_FSYNC=on; $(WITH_SERVICES)

# $(call ON_SETS,1 2) runs a `go test` on these sets of servers. With your own servers or JOBS=1, there is only one set.
IN_TURN = $(WAYBILL_TEST_POSTGRES)$(WAYBILL_TEST_MYSQL)$(WAYBILL_TEST_REDIS)$(filter 1,$(JOBS))
ON_SETS = '$(abspath internal/test/sets.sh)' '$(if $(IN_TURN),1,$(1))'

# This summarizes a `go test`. Its first argument is the target that can repeat a failed test.
TOTALS = '$(abspath internal/test/totals.sh)'
# demo, build and test pass no flag to the compiler, so that they share one compilation.
TEST   = $(GO) test -vet=off -run '$(RUN)'
# System tests need -count 1, because Go's test cache does not notice a change of the programs that they start.
SYSTEM = $(call ON_SETS,$(SETS)) $(TEST) -tags system -count 1 -timeout 40m
# In race-all, the tests of package bridge take more than 20 minutes if they have to share two cores.
RACE   = -race $(RACEFLAGS) -count 1 -timeout $(if $(filter race-all,$@),1h,20m) $(ARGS)
# This compiles on all cores. `go test` reports the errors.
COMPILE = >/dev/null 2>&1 $(GO) list -export -test

# These libraries are in separate modules, so that users of Waybill do not download them.
SQLMODULE = internal/test/sqlmodule
PEERS     = bench/peers
KAFKA     = examples/kafka

BENCH = $(WITH_DURABLE_SERVICES); $(GO) build -C $(PEERS) -o '$(abspath $(BIN))/bench' . && $(BIN)/bench

ALL = $(filter ./...,$(PKG))
# Go starts packages in this order. The longest come first, so that others run while they wait.
PACKAGES = $(if $(ALL),./store/... ./ops ./bridge ./backend/... ./web ./worker/... ./cli ./internal/test/together) $(PKG)

# $(call PACKAGES_OF,GROUP,FIRST) has the packages of one of select.sh's groups, beginning with the long ones in FIRST.
SELECT          = internal/test/select.sh
PACKAGES_OF     = $(if $(ALL),$(wildcard $(2)) $(shell $(SELECT) $(1)-packages),$(PKG))
SYSTEM_PACKAGES = $(call PACKAGES_OF,system,./internal/test/behaviour ./internal/test/deploys ./cli ./internal/test/e2e ./store/postgres ./web)

# `make race` looks where goroutines meet: at a short run of CONCURRENT, at backendtest on RabbitMQ, and at the tests
# that match SOME_TESTS in SOME_PACKAGES, on every database. `make race-all` looks everywhere.
CONCURRENT     = ./backend/... ./relay ./worker/... . ./batch ./internal/engine/... ./internal/feature/... ./internal/flow/... ./internal/ambient/... ./internal/storage/owner ./internal/storage/port ./internal/test/failover ./internal/test/tracing ./internal/test/transactions ./store/internal/...
SOME_PACKAGES  = ./bridge ./internal/test/queues ./store/mysql ./store/postgres ./store/sqlite ./web ./metrics
SOME_OF_STORES = TestStore/(Races|Together|Listen|^Transaction)|TestListen|TestWithTx|TestRelaysOfOneLane
SOME_OF_BRIDGE = TestMainJob|TestRunServes|TestAnotherProcess|TestOneFailure|TestRandomLoads|TestDeferralStops
SOME_OF_TOOLS  = TestWatchers|TestAClientThatLeaves|TestLive|TestGauges
SOME_TESTS     = $(SOME_OF_STORES)|$(SOME_OF_BRIDGE)|$(SOME_OF_TOOLS)

# A package of soak-random may hardly get any CPU until soak-long has finished, which takes hours on two cores.
SOAK = $(TEST) -tags soak -count 1 -timeout $$((4 * $(LONGER)))h $(ARGS)

# For machines that can't run the whole soak at once, soak-long, soak-random and soak-race have parts that each fit into an
# hour on two cores. A part has the recipe of its target, and only narrows the packages with IN_PART. The part "rest" gets
# all that no other part names, so a new package can't be left out.
LONG_PARTS   = soak-long-e2e soak-long-deploys soak-long-releases soak-long-queues soak-long-rest
RANDOM_PARTS = soak-random-status soak-random-bridge soak-random-rest
RACE_PARTS   = soak-race-bridge soak-race-queues soak-race-rest
SOAK_PARTS   = $(LONG_PARTS) $(RANDOM_PARTS) $(RACE_PARTS)

IN_soak-long-e2e      = ./internal/test/e2e
IN_soak-long-deploys  = ./internal/test/deploys
IN_soak-long-releases = ./internal/test/behaviour ./internal/test/upgrade
IN_soak-long-queues   = ./backend% ./internal/test/failover
IN_soak-random-status = ./internal/test/truth
IN_soak-random-bridge = ./bridge
IN_soak-race-bridge   = ./bridge ./internal/test/queues ./internal/test/e2e
IN_soak-race-queues   = ./backend% ./internal/test/failover

IN_OTHERS = $(foreach part,$(filter $(@:rest=%),$(SOAK_PARTS)),$(IN_$(part)))
IN_PART   = $(if $(filter %-rest,$@),$(filter-out $(IN_OTHERS),$(1)),$(filter $(or $(IN_$@),%),$(1)))

.DEFAULT_GOAL := help
.PHONY: help demo build dist test test-system test-mysql race race-all asynq-newest sqlmodule kafka bench-kafka lint compat old-program newest test-newest newest-go vulncheck model bench bench-backends bench-payloads bench-scale bench-flow bench-loss bench-replay incident soak soak-race soak-long soak-random soak-parts $(SOAK_PARTS) macos matrix services services-stop

# Fewer garbage collections make the compiler, the linker, the linters and the tests faster.
build test test-system test-mysql sqlmodule race race-all lint compat old-program asynq-newest newest-go macos soak-long soak-random $(SOAK_PARTS): export GOGC ?= 400

race race-all: export GORACE = atexit_sleep_ms=0

soak-long soak-random $(LONG_PARTS) $(RANDOM_PARTS): export WAYBILL_TEST_LONGER = $(LONGER)

help: ## list the targets
	@sed -n 's/^\([a-z-]*\)[^:]*:.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 24

demo: ## deliver example events, kill their Redis with messages in it, and kill a worker (BACKEND=local, ARGS=--dashboard)
	@$(GO) run ./cmd/bridge demo --backend '$(BACKEND)' $(ARGS)
	@$(if $(ARGS),,echo; $(GO) run ./examples/killed)

build: ## build bin/bridge and bin/worker
	$(GO) build -o $(BIN)/ ./cmd/bridge ./cmd/worker

dist: ## build release archives for Linux and macOS in dist/
	@cmd/dist.sh $(PLATFORMS)

# `go list -export` compiles while the servers are installed and started.
# Several packages already use all cores, and threads within one would only compete for them.
test: ## run the quick tests (SHORT=false: on every database; ARGS=-count=1: without Go's test cache)
	@$(GO) list -export $(if $(ALL),./internal/test/...,$(PKG)) >/dev/null 2>&1 & \
	env="$$($(SERVICES) try postgres mariadb redis)" || exit 1; eval "$$env"; wait; \
	WAYBILL_TEST_SHORT=$(SHORT) $(TOTALS) $@ $(TEST) -p $(JOBS) $(if $(ALL),-cpu 1) -skip '^Example' $(ARGS) $(PACKAGES)

test-system: RUN = $(shell $(SELECT) system-tests)
test-system: ## run the tests with processes, RabbitMQ, a browser, other tools or the last release (REPEATS=true: on every setup)
	@$(WITH_TOOLS); $(COMPILE) -tags system $(SYSTEM_PACKAGES); \
	WAYBILL_TEST_REPEATS=$(REPEATS) $(TOTALS) $@ $(SYSTEM) $(ARGS) $(SYSTEM_PACKAGES)

test-mysql: ## run only the MySQL cases of the quick tests
	@$(WITH_SERVICES); WAYBILL_TEST_ONLY=mysql $(TOTALS) $@ $(TEST) -p $(JOBS) -count 1 -skip '^Example' $(ARGS) $(call PACKAGES_OF,mysql)

# Several packages already use all cores, and the detector also finds races on one thread. The soak uses more threads.
race: ## run the tests of concurrent code with the race detector (or all quick tests of PKG)
	@$(WITH_TOOLS); WAYBILL_TEST_SHORT=$(SHORT) $(TOTALS) $@ $(TEST) $(RACE) -p $(JOBS) $(if $(ALL),-cpu 1) -skip '^Example' $(if $(ALL),$(CONCURRENT),$(PKG))
ifneq ($(ALL),)
	@$(WITH_SERVICES); $(TOTALS) $@ $(TEST) $(RACE) -p $(JOBS) -run '$(SOME_TESTS)' $(SOME_PACKAGES)
	@$(WITH_SERVICES); $(TOTALS) race-all $(SYSTEM) $(RACE) -run TestConformance ./backend/amqp
	@$(WITH_SERVICES); $(TOTALS) race-all $(SYSTEM) $(RACE) -run TestRollingRestart ./internal/test/e2e
endif

race-all: ## run the quick tests and the system tests with the race detector
	@$(WITH_TOOLS); $(TOTALS) $@ $(SYSTEM) $(RACE) $(if $(ALL),./internal/test/e2e) $(PACKAGES)
	@$(if $(ALL),$(MAKE) --no-print-directory sqlmodule ARGS="-race $(RACEFLAGS) $$ARGS")

# When this is a part of another target, RUN may only match tests of the main module.
sqlmodule: ## test only with other libraries: SQL, migration tools, NATS and Standard Webhooks
	@$(WITH_TOOLS); cd $(SQLMODULE); $(COMPILE) -tags system $(PKG); \
	$(TOTALS) $(if $(filter-out 0,$(MAKELEVEL)),--allow-none) $@ $(SYSTEM) $(ARGS) $(PKG)

kafka: ## test the Kafka example with the oldest and newest clients, kills, outages and lost acknowledgements
	@$(WITH_TOOLS); cd $(KAFKA); $(TOTALS) $@ $(SOAK) -parallel 4 .

lint: ## run gofmt, go vet and staticcheck
	@GO='$(GO)' NEWEST_GO=$(NEWEST_GO) internal/test/lint.sh

macos: ## check that the code and all its tests compile for macOS
	GOOS=darwin GOARCH=arm64 $(GO) vet -tags soak,matrix ./...

compat: ## compare the exported Go API with its list
	@internal/test/compat/api.sh $(ARGS)

old-program: ## add Waybill to a program with old dependencies, and build it
	@internal/test/versions/old-program.sh

asynq-newest: ## compare what Waybill assumes of Asynq with its newest release
	@backend/asynq/internal/layout/test-newest.sh $(ARGS)

newest: ## write the newest versions of the dependencies to cmd/newest.mod, for releases
	@cmd/newest.sh

# GOFLAGS also reaches the programs that tests build.
test-newest: export GOTOOLCHAIN = $(NEWEST_GO)
test-newest: ## run the quick tests and the system tests with the newest Go, and the versions in cmd/newest.mod
	@$(WITH_TOOLS); export GOFLAGS="$$($(GO) env GOFLAGS) -modfile=$(abspath cmd/newest.mod)"; \
	$(TOTALS) $@ $(SYSTEM) $(ARGS) $(PKG)

# These depend on details of database/sql, which can change with any release.
newest-go: ## run the quick tests of transactions with the newest Go
	@GOTOOLCHAIN=$(NEWEST_GO) $(MAKE) --no-print-directory test PKG='./internal/test/transactions ./store/internal/join ./store/sqltx'

vulncheck: ## look for known vulnerabilities in the released programs; needs Go's vulnerability database
	$(GO) build -modfile=cmd/newest.mod -o $(BIN)/newest/ ./cmd/bridge
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -mode binary $(BIN)/newest/bridge

model: ## check all states of the protocol's model (ARGS=full: also larger models)
	@$(SERVICES) spin && internal/test/model/check.sh $(ARGS)

bench: ## measure Waybill against River, Asynq and Watermill (ARGS=-h lists the options)
	@$(BENCH) $(ARGS)

bench-backends: ## measure every kind of queue
	@$(BENCH) -backends $(ARGS)

bench-payloads: $(PAYLOADS) ## measure with GitHub's webhooks as payloads; needs npm and jq, or PAYLOADS=FILE
	@$(BENCH) -payloads '$(PAYLOADS)' -cases fire,outbox,local,rabbitmq $(ARGS)

$(BIN)/github-webhooks.jsonl:
	@mkdir -p $(BIN) && bench/webhooks.sh $@

bench-scale: ## measure the cost of a delivery with large tables (ARGS=-h lists the cases)
	@$(WITH_DURABLE_SERVICES); $(GO) run ./bench/scale $(ARGS)

bench-flow: ## measure order, limits and fairness against their goals (ARGS=-h lists the cases)
	@$(WITH_DURABLE_SERVICES); $(GO) run ./bench/flow $(ARGS)

bench-kafka: ## measure the Kafka example against a hand-written poller
	@$(WITH_DURABLE_SERVICES); $(GO) test -C $(KAFKA) -tags soak -run '^$$' -bench . -benchtime 2x $(ARGS)

bench-loss: ## count committed orders whose task never runs, with plain Asynq and the Outbox (ARGS=-h lists the options)
	@$(WITH_DURABLE_SERVICES); $(GO) run ./bench/loss $(ARGS)

bench-replay: ## compare the planner's forecast for a CSV file with real workers (ARGS='-speed 10 FILE')
	@$(WITH_DURABLE_SERVICES); $(GO) run ./bench/replay $(ARGS)

incident: ## run a burst that takes longer than its lease, with and without the window (ARGS=-all: with faults)
	@$(WITH_DURABLE_SERVICES); $(GO) run ./bench/incident $(ARGS)

# The long tests mostly wait, but they have time limits. So only soak-random runs beside them, at the lowest priority and
# on other servers. This uses xargs because `make -j` would pass its job server in MAKEFLAGS to the tests that call make.
soak: ## run soak-long and soak-random side by side, and then soak-race (with PKG: all its tests at full length)
	@$(if $(ALL),$(WITH_TOOLS); $(call ON_SETS,2 3))
	@passed=true; \
	echo soak-long $(if $(ALL),soak-random) | xargs -n 1 -P $(if $(IN_TURN),1,2) $(MAKE) --no-print-directory || passed=false; \
	$(if $(ALL),$(MAKE) --no-print-directory soak-race &&) $$passed \
	|| { echo 'The soak has failed. Search the output above for FAIL.' >&2; exit 1; }

soak-parts: ## list targets that together run the same as the soak, each within an hour on two cores
	@printf '%s\n' $(SOAK_PARTS)

soak-race $(RACE_PARTS): ## run all tests of relays, workers and queues with the race detector, including the system tests
	@$(MAKE) --no-print-directory race-all SETS='$(SETS)' PKG='$(call IN_PART,./internal/test/e2e ./bridge ./internal/test/queues $(CONCURRENT))'

soak-long $(LONG_PARTS): RUN = $(if $(ALL),$(shell $(SELECT) long-tests),.)
soak-long $(LONG_PARTS): ## run the long tests with faults
	@$(WITH_TOOLS); $(COMPILE) -tags soak $(call IN_PART,$(call PACKAGES_OF,long)); \
	$(TOTALS) soak-long $(call ON_SETS,1) $(SOAK) $(call IN_PART,$(call PACKAGES_OF,long,./internal/test/e2e ./internal/test/upgrade)) \
	$(if $(ALL),$(foreach module,$(call IN_PART,$(SQLMODULE) $(PEERS)),&& (cd $(module) && $(SOAK) -run . .)))

# These tests run in simulated time, so they can make do with the CPU that soak-long leaves.
soak-random $(RANDOM_PARTS): RUN = $(shell $(SELECT) random-tests)
soak-random $(RANDOM_PARTS): ## run the random quick tests with all their seeds
	@$(WITH_SERVICES); $(TOTALS) soak-random nice -n 19 $(call ON_SETS,$(if $(ALL),2 3,1)) $(SOAK) -cpu 1 \
	$(call IN_PART,$(call PACKAGES_OF,random,./internal/test/truth))

# Without a package as its argument, go test prints the output at once.
matrix: ## test other server versions and failovers; needs micromamba (RUN=Suites, RUN=Failover/sentinel)
	@cd internal/test/matrix && $(TEST) -tags matrix -count 1 -timeout 2h $(ARGS)

services: ## start PostgreSQL, MariaDB, Redis and RabbitMQ as far as you have them, and print their URLs
	@env="$$($(SERVICES) try postgres mariadb redis rabbitmq)" && echo "$$env" && eval "$$env" && $(SERVICES) missing >&2

services-stop: ## stop these servers, and the further sets of the system tests
	@$(SERVICES) stop
