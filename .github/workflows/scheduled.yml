name: All tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

# Naming the shell turns on pipefail.
defaults:
  run: { shell: bash }

jobs:
  all-parts:
    uses: ./.github/workflows/all-parts.yml

  fresh-seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - uses: ./.github/actions/install
      - run: npm run sim -- --seeds 1000 --minutes 60

  coverage:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/install
      - run: npm run coverage
      - uses: actions/upload-artifact@v7
        with: { name: coverage, path: coverage/, if-no-files-found: error }

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with: { persist-credentials: false }
      - uses: actions/setup-go@v6
        with: { go-version: stable, cache: false }
      # Development dependencies count too, because the packages bundle some of them.
      - name: Audit npm's lockfiles
        run: git ls-files '*package-lock.json' | xargs dirname | xargs -t -n 1 npm audit --include=dev --prefix
      - name: Audit the lockfiles of the tests' Go and Python programs
        if: ${{ !cancelled() }}
        run: |
          git ls-files '*go.mod' '*requirements.txt' | sed 's/^/--lockfile=/' |
            xargs go run github.com/google/osv-scanner/v2/cmd/osv-scanner@v2.6.0 scan source
