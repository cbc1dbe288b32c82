# CI for each change, and the soak each night or on request (test/README.md).
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  ci:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    uses: ./.github/workflows/run.yml
    with:
      name: ci
      minutes: 40

  soak:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8]
    uses: ./.github/workflows/run.yml
    with:
      name: soak-${{ matrix.part }}
      arguments: --soak --part ${{ matrix.part }}/${{ strategy.job-total }}
      minutes: 90
