name: Install
description: Installs Node and the locked dependencies. It uses no cache, so no other run can affect a release.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v6
      with: { node-version: 24, package-manager-cache: false }
    - run: npm ci
      shell: bash
