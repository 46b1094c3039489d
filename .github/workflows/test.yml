name: Test

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      # Upgrade tests run the commits of earlier releases.
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - run: bash .github/on-debian.sh --fixed

  # Only Debian can install the foreign clients, so their tests in `npm test` are skipped here.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/install
      - run: npm run test:full -- everyday components build demo seeds schemas stored-data
