name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  nightly:
    uses: ./.github/workflows/nightly.yml

  # The released programs are built with cmd/newest.mod, and the jobs above test the minimum versions in go.mod.
  shipped-versions:
    uses: ./.github/workflows/ci.yml
    with:
      steps: '["test-newest", "vulncheck"]'

  publish:
    needs: [ci, nightly, shipped-versions]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26.x' # go.mod has the oldest version, without its security fixes
          check-latest: true
          cache: false
      - run: cmd/release.sh build "$GITHUB_REF_NAME"
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: cmd/release.sh publish "$GITHUB_REF_NAME" "ghcr.io/${GITHUB_REPOSITORY,,}"
        shell: bash
        env:
          GH_TOKEN: ${{ github.token }}
