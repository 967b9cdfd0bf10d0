// On what a system runs. It takes long to start, so it is started once for each setup and goes through several acts there.

export const columns = { apache: "Apache 3.9, three", one: "Vivarium, one", three: "Vivarium, three" };

/** `plays`: the acts in their order, each with the column that gets its result. */
export const setups = [
  { kind: "vivarium", servers: 1, plays: { life: "one", crashes: "one" } },
  { kind: "vivarium", servers: 3, plays: { life: "three", crashes: "three", membership: "three" } },
  {
    kind: "apache",
    servers: 3,
    plays: { life: "apache", crashes: "apache", migration: "three", membership: "apache" },
  },
  { kind: "vivarium", servers: 1, isSecure: true, plays: { security: "one" } },
  { kind: "vivarium", servers: 3, isSecure: true, plays: { security: "three" } },
  { kind: "apache", servers: 3, isSecure: true, plays: { security: "apache" } },
];
