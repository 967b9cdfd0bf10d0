// The ZooKeeper setups that systems run on. Systems start slowly, so each is started once per setup and runs several
// scenarios.

export const columns = { apache: "Apache 3.9 ensemble", one: "Vivarium standalone", three: "Vivarium ensemble" };

/**
 * The server configurations to test. `runs` lists the scenarios in order, each with the table column that shows its
 * result.
 */
export const setups = [
  { kind: "vivarium", servers: 1, runs: { lifecycle: "one", crashes: "one" } },
  { kind: "vivarium", servers: 3, runs: { lifecycle: "three", crashes: "three", membership: "three" } },
  {
    kind: "apache",
    servers: 3,
    runs: { lifecycle: "apache", crashes: "apache", migration: "three", membership: "apache" },
  },
  { kind: "vivarium", servers: 1, isSecure: true, runs: { security: "one" } },
  { kind: "vivarium", servers: 3, isSecure: true, runs: { security: "three" } },
  { kind: "apache", servers: 3, isSecure: true, runs: { security: "apache" } },
];
