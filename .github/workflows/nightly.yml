name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        name: List the suites of npm run test:release
        run: |
          node --input-type=module >> "$GITHUB_OUTPUT" <<'END'
          import { suites } from "./scripts/release/suites.mjs";
          const names = suites.filter((suite) => !suite.needsOwnMachine).map((suite) => suite.name);
          console.log(`suites=${JSON.stringify(names)}`);
          END

  suites:
    name: ${{ matrix.suite }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # The suites install Debian packages and create network namespaces, so they need root.
    container:
      image: node:20-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    env:
      SIM_SECONDS: 10800
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      # Some suites install Helm and SeaweedFS from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm run test:release -- ${{ matrix.suite }}
      - if: ${{ !success() }}
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.suite }}-logs
          path: .cache/release
          include-hidden-files: true

  audit:
    name: audit of the bundled libraries
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: npm run build
      - run: npm audit --prefix packages/cli/bundle/audit

  kubernetes:
    name: kubernetes
    # The runner's image includes Docker, kind, kubectl and Helm.
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: kind create cluster --wait 5m
      - name: Cache cluster names for 30 seconds, which kubeadm turns off
        run: |
          kubectl --namespace kube-system get configmap coredns --output yaml |
            sed -E '/disable (success|denial) cluster.local/d' | kubectl replace --filename -
          kubectl --namespace kube-system rollout restart deployment coredns
          kubectl --namespace kube-system rollout status deployment coredns
      - run: docker build --tag vivarium:test . && kind load docker-image vivarium:test
      - run: npm run test:kubernetes -- --current-context --image vivarium:test --output "$RUNNER_TEMP/kubernetes"
      - if: ${{ !cancelled() }}
        run: cat "$RUNNER_TEMP/kubernetes/results.md" >> "$GITHUB_STEP_SUMMARY"
      - if: ${{ failure() }}
        uses: actions/upload-artifact@v4
        with:
          name: kubernetes-logs
          path: ${{ runner.temp }}/kubernetes
