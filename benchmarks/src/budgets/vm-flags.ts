/** The Node.js flags that `measure` requires. They make garbage collection and compilation deterministic. */
export const vmFlags = [
  "--expose-gc",
  // Run garbage collection and compilation on the main thread, at the same points in every run.
  "--single-threaded",
  // The size of the young generation, in MB. No measurement allocates this much, so none triggers a garbage collection.
  "--min-semi-space-size=128",
  "--max-semi-space-size=128",
  // Keep compiled functions during the collections between measurements.
  "--no-flush-bytecode",
  "--random-seed=1",
  "--hash-seed=1",
];
