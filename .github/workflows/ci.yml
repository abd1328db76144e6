name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      steps:
        description: The steps of .ci/run as a JSON list, if you don't want the usual ones
        type: string
      go:
        description: The version of Go, if you don't want the one that releases are built with
        type: string

permissions:
  contents: read

jobs:
  step:
    name: ${{ matrix.step }}
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(inputs.steps || '["test", "test-system", "race", "newest-go", "lint", "compat"]') }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (matrix.step == 'race-all' || matrix.step == 'test-newest') && 180 || 60 }}
    # As root on Debian, .ci/run installs the servers and tools that it needs. The tests kill processes, which only an
    # init process removes.
    container:
      image: golang:${{ inputs.go || '1.26' }}-bookworm
      options: --init --shm-size 1g
    env:
      GOCACHE: /cache/build
      GOMODCACHE: /cache/modules
      STATICCHECK_CACHE: /cache/staticcheck
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some tests build earlier releases
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # A saved cache never changes, so the week in its key keeps it close to the code.
      - id: cache-key
        run: echo "prefix=$(go env GOVERSION)-$(date +%G-%V)" >>"$GITHUB_OUTPUT"
      - uses: actions/cache@v5
        with:
          path: /cache
          key: ${{ steps.cache-key.outputs.prefix }}-${{ matrix.step }}-${{ hashFiles('**/go.sum') }}
      - run: .ci/run "$STEP"
        env:
          STEP: ${{ matrix.step }}
