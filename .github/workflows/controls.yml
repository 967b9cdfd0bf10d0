# Checks the interop tests themselves, on Apache ZooKeeper. tests/interop/lib/src/apache.ts sets its version.
name: Controls

on:
  push:
    branches: [main]
    paths: ["tests/interop/**", "tests/support/src/processes/**"]
  pull_request:
    paths: ["tests/interop/**", "tests/support/src/processes/**"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    uses: ./.github/workflows/suites.yml
    with:
      tier: controls
