# Runs the gate, as .ci/run does. actionlint checks this file; it has not run on GitHub yet.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    uses: ./.github/workflows/stages.yml
    with:
      stages: '["check", "test", "test-gate"]'
