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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: ./.github/actions/install
      - uses: actions/setup-python@v6
        with: { python-version: "3.11" }
      - name: Install the foreign clients, whose tests would otherwise be skipped
        run: |
          sudo bash deploy/ci/prepare.sh kcat
          bash deploy/ci/prepare.sh clients
      - run: npm test
