version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /scripts/docs]
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      # The types must match the oldest supported Node.js.
      - dependency-name: "@types/node"
      # The command bundles these, or npm test uses them, and their later releases do not support Node.js 20.19.
      - { dependency-name: "@hono/node-server", versions: [">=2.2"] }
      - { dependency-name: "@opentelemetry/exporter-*", versions: [">=0.300"] }
      - { dependency-name: "@opentelemetry/*", versions: [">=3"] }
      - { dependency-name: commander, versions: [">=15"] }
      - { dependency-name: cross-spawn, versions: [">=8"] }
      - { dependency-name: fast-check, versions: [">=5"] }
      - { dependency-name: hono, versions: [">=5"] }
      # OpenTelemetry's SDK 2 does not accept it.
      - { dependency-name: "@opentelemetry/api", versions: [">=1.10"] }
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/toolchains]
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
