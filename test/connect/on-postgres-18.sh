#!/usr/bin/env bash
# The part `postgres-18`: runs the tests of postgres-changes against PostgreSQL 18.
set -euo pipefail
cd "$(dirname "$0")/../.."
OTTLA_POSTGRES=18 exec node test/parts/run-files.ts connect/connectors/postgres-changes/*.server.test.ts \
  test/connect/routine-work/routine-work.test.ts
