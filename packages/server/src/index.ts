/** The stable API of the embeddable server. */

export * from "./embedding/index.ts";
export * from "./plugin-api/index.ts";
