# Runs the tests that need only Node.js, git and curl.
name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.script }}
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        script: [test, 'test:ci']
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The tests of upgrades build the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci && npm run ${{ matrix.script }}
