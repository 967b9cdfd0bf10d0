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
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/toolchains]
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
