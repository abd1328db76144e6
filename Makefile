# You need only Go and make. Targets that use PostgreSQL, Redis or RabbitMQ install them from
# Debian packages, and start them on loopback.

GO     ?= go
BIN    ?= bin
SERVICES = ./internal/test/services/services.sh

# Go downloads this version of staticcheck, which is not in go.mod.
STATICCHECK = $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2

# Options of the tests, as in: make test PKG=./relay RUN=TestWindow
PKG    ?= ./...
RUN    ?= .
ARGS   ?=

# The queue of `make demo`: asynq or local. With ARGS='--store postgres://…' also river:
BACKEND ?= asynq

# SQLite is C code translated to Go. Without this flag, checks of its pointers make the tests
# three times slower.
RACEFLAGS = -gcflags=modernc.org/...=-d=checkptr=0

# The archives of `make dist`
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

# This starts the servers and sets WAYBILL_TEST_POSTGRES, WAYBILL_TEST_REDIS and WAYBILL_TEST_AMQP.
WITH_SERVICES = env="$$($(SERVICES) up)" || exit 1; eval "$$env"

.DEFAULT_GOAL := help
.PHONY: help demo build dist test sqlmodule lint model bench bench-backends incident soak services services-stop

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 24

demo: ## deliver example events, and kill their Redis with messages in it (BACKEND=asynq or local)
	@$(GO) run ./cmd/bridge demo --backend '$(BACKEND)' $(ARGS)

build: ## build bin/bridge and bin/worker
	$(GO) build -trimpath -o $(BIN)/ ./cmd/bridge ./cmd/worker

dist: ## build release archives for Linux and macOS in dist/
	@cmd/dist.sh $(PLATFORMS)

# The servers come first, because their installation includes the C compiler for the race
# detector. -count 1 disables the test cache, because the servers can have changed.
test: ## run vet, gofmt, staticcheck and all tests with the race detector
	@$(WITH_SERVICES); $(MAKE) --no-print-directory lint && \
	$(GO) test -race $(RACEFLAGS) -count 1 -timeout 10m -run '$(RUN)' $(ARGS) $(PKG) && \
	if [ '$(PKG)' = ./... ]; then $(MAKE) --no-print-directory sqlmodule; fi

# These libraries are in a separate module, so that users of Waybill do not download them.
sqlmodule: ## test transactions of GORM, sqlc and bun
	@$(WITH_SERVICES); cd internal/test/sqlmodule && $(GO) vet ./... && \
	$(GO) test -race -count 1 -timeout 5m -run '$(RUN)' ./...

lint: ## run go vet, gofmt and staticcheck
	$(GO) vet -tags soak ./...
	@out="$$(gofmt -l .)"; [ -z "$$out" ] || { echo "run gofmt -w on:" $$out >&2; exit 1; }
	$(STATICCHECK) -tags soak ./...

model: ## check all states of the protocol's model (ARGS=full: also larger models)
	@$(SERVICES) spin && docs/protocol/check.sh $(ARGS)

bench: ## measure throughput and latency (ARGS=-h lists the options)
	@$(WITH_SERVICES); $(GO) run ./bench $(ARGS)

bench-backends: ## measure every kind of queue
	@$(WITH_SERVICES); $(GO) run ./bench -backends $(ARGS)

incident: ## run a burst that takes longer than its lease, with and without the window (ARGS=-all: with faults)
	@$(WITH_SERVICES); $(GO) run ./bench/incident $(ARGS)

soak: ## run the long tests, with faults
	@$(WITH_SERVICES); $(GO) test -tags soak -p 1 -timeout 2h -run '$(RUN)' $(ARGS) $(PKG)

services: ## start PostgreSQL, Redis and RabbitMQ, and print their URLs
	@$(SERVICES) up

services-stop: ## stop these servers
	@$(SERVICES) stop
