# These checks are slow, or concern other libraries and systems. A release has to pass them too.
name: Nightly

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  # race-all also has the repeats on other setups of the servers, which CI leaves out.
  nightly:
    uses: ./.github/workflows/ci.yml
    with:
      steps: '["sqlmodule", "kafka", "old-program", "asynq-newest", "macos", "race-all"]'

  next-go:
    uses: ./.github/workflows/ci.yml
    with:
      steps: '["test"]'
      go: '1.27'

  # CI has all the servers, so it wouldn't notice a test that fails on a laptop without them.
  without-servers:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container:
      image: golang:1.26-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: useradd --create-home contributor && cp -r . ~contributor/waybill && chown -R contributor ~contributor
      - run: su - contributor -c "PATH='$PATH' make -C waybill test"
