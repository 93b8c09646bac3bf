# Runs every test, as .ci/run all does. release.yml calls it too. actionlint checks this file; it has not run on GitHub yet.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  run:
    uses: ./.github/workflows/stages.yml
    with:
      stages: '["check", "test", "test-race", "test-long", "test-page", "test-install", "test-kubernetes", "test-nodes"]'
