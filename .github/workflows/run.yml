# Runs .ci/run for a job of tests.yml.
name: Run

on:
  workflow_call:
    inputs:
      name: { type: string, required: true }
      arguments: { type: string, default: "" }
      minutes: { type: number, required: true }

jobs:
  run:
    name: ${{ inputs.name }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.minutes }}
    # The tests use Debian's packages. Their faults need root, network namespaces and loop devices.
    container:
      image: node:26-bookworm
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          # Earlier releases are built from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          post-cleanup: none
      - run: .ci/run ${{ inputs.arguments }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: ${{ inputs.name }}
          path: test-results
          overwrite: true
