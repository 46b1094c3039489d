#!/usr/bin/env bash
# Runs `npm run test:full -- --install ARGUMENTS` in the container of tests.Dockerfile.
set -euo pipefail
docker build --tag ottla-tests - <.github/tests.Dockerfile
# Tests mount small disks, create cgroups and start Docker. The copy belongs to root, as git requires.
docker run --rm --init --privileged --cgroupns host --shm-size 2g --volume "$PWD:/checkout:ro" ottla-tests \
  bash -c 'cp -r /checkout/. . && npm ci && npm run test:full -- --install "$@"' bash "$@"
