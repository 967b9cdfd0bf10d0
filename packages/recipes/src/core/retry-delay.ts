/** A few conflicts in a row are normal, so the first retries are not delayed. */
const IMMEDIATE_RETRIES = 4;
const FIRST_DELAY_MS = 50;
const MAX_DELAY_MS = 1000;

/** Returns the delay before the next attempt after `failures` consecutive failures. It doubles up to one second. */
export function retryDelayMs(failures: number): number {
  if (failures <= IMMEDIATE_RETRIES) return 0;
  return Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** (failures - IMMEDIATE_RETRIES - 1));
}
