/** The current user and the gateway's status, from `GET /v1/sign-in`. */
import { computed, effect, signal } from "@preact/signals";
import { ask, isReachable } from "./ask.ts";

export interface Visitor {
  /** Null if no user is signed in. */
  readonly user: string | null;
  /** The subject of the browser's client certificate, if any. */
  readonly certificate: string | null;
  /** Whether the gateway is connected to a server. */
  readonly isConnected: boolean;
  /** False if the console is read-only. */
  readonly isWritable: boolean;
  /** The configured ensembles. `url` is null for the current one. */
  readonly ensembles: readonly { readonly name: string; readonly url: string | null }[];
}

export const visitor = signal<Visitor>({
  user: null,
  certificate: null,
  isConnected: true,
  isWritable: false,
  ensembles: [],
});

const EVERY_MS = 3000;
/** A network partition produces no error, so it can only be detected by a timeout. */
const PATIENCE_MS = 8000;

async function readVisitor(): Promise<void> {
  const text = await (await ask("GET", "/v1/sign-in", { signal: AbortSignal.timeout(PATIENCE_MS) })).text();
  if (text !== JSON.stringify(visitor.peek())) visitor.value = JSON.parse(text) as Visitor;
}

/**
 * Polls the sign-in status while the console is open.
 * @param onReset called when the user changes or an outage ends
 */
export function followVisitor(onNewStart: () => void): void {
  const again = async () => {
    await readVisitor().catch(() => undefined);
    // Animation frames do not fire in a background tab, which pauses the polling.
    setTimeout(() => requestAnimationFrame(again), EVERY_MS);
  };
  void again();
  const served = computed(() => (isReachable.value && visitor.value.isConnected ? visitor.value.user : undefined));
  let before = served.peek();
  effect(() => {
    if (served.value !== before && served.value !== undefined) queueMicrotask(onNewStart);
    before = served.value;
  });
}

export async function signIn(proof: { user: string; password: string } | { token: string }): Promise<void> {
  await ask("POST", "/v1/sign-in", { json: proof });
  await readVisitor();
}

export async function signOut(): Promise<void> {
  await ask("DELETE", "/v1/sign-in");
  await readVisitor();
}
