name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suites:
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # The suites install Debian packages and create network namespaces, so they need root.
    container:
      image: node:20-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        include:
          # Without --seed, each night tries new seeds. A failure prints its seed.
          - name: simulation
            command: npm run sim -- --count 100000 --servers 1,3,5 --seconds 10800 --keep-going
          - name: reconnects
            command: npm run sim -- --workload reconnects --count 100000 --servers 3,3,3,1,5 --seconds 10800 --keep-going
          - name: crash
            command: npm run crash && npm run crash -- --backup && npm run crash -- --ensemble --reconfig && npm run crash -- --resolution
          - name: fuzz and abuse
            command: npm run fuzz -- --seed "$GITHUB_RUN_NUMBER" && npm run abuse -- --deadline-seconds 60
          - name: systems
            command: npm run interop -- --systems
          - name: extended
            command: .ci/run extended
          - name: packages
            command: npm run packages -- --all
          - name: audit of the bundled libraries
            command: npm audit --prefix packages/cli/bundle/audit
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm run build
      - run: ${{ matrix.command }}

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
