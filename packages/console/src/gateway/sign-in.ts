import { computed, effect, type Signal, signal } from "@preact/signals";
import type { Responses } from "@vivarium/gateway/responses";
import { gatewayUrl, isReachable, request } from "./request.ts";

type SignInStatus = Responses["sign-in"];

/** The current user and the gateway's status. */
export const signInStatus = signal<SignInStatus>({
  user: null,
  certificate: null,
  isConnected: true,
  isWritable: false,
  ensembles: [],
});

/**
 * Increases when the user signs out or another user takes over. Views and dialogs are keyed by it, which discards their
 * drafts. A restart of the gateway also ends a sign-in, but keeps the drafts for the same user.
 */
export const userGeneration = signal(0);

/**
 * Returns a signal for module-level state that holds what a user has read. It returns to `initial` when the identity
 * changes, so that value must not be mutated.
 */
export function identitySignal<T>(initial: T): Signal<T> {
  const state = signal(initial);
  userGeneration.subscribe(() => {
    state.value = initial;
  });
  return state;
}

let lastUser: string | null = null;
/** Announces a sign-out to the other tabs, which could not tell it from a restart of the gateway. */
let signOuts: BroadcastChannel | undefined;

function forgetUser(): void {
  lastUser = null;
  userGeneration.value++;
}

const POLL_INTERVAL_MS = 3000;
/** The timeout of a status request. A network partition produces no error, so only a timeout can detect it. */
const TIMEOUT_MS = 8000;

async function loadSignInStatus(): Promise<void> {
  const text = await (await request("GET", "/v1/sign-in", { signal: AbortSignal.timeout(TIMEOUT_MS) })).text();
  if (text !== JSON.stringify(signInStatus.peek())) signInStatus.value = JSON.parse(text) as SignInStatus;
  const { user } = signInStatus.peek();
  if (user === null) return;
  if (lastUser !== null && user !== lastUser) forgetUser();
  lastUser = user;
}

/**
 * Polls the sign-in status while the console is open.
 * @param onReset called when the user changes or an outage ends
 */
export function pollSignInStatus(onReset: () => void): void {
  signOuts = new BroadcastChannel(`vivarium.sign-out ${gatewayUrl}`);
  signOuts.onmessage = forgetUser;
  const poll = async () => {
    await loadSignInStatus().catch(() => undefined);
    // Animation frames do not fire in a background tab, which pauses the polling.
    setTimeout(() => requestAnimationFrame(poll), POLL_INTERVAL_MS);
  };
  void poll();
  const connectedUser = computed(() =>
    isReachable.value && signInStatus.value.isConnected ? signInStatus.value.user : undefined,
  );
  let before = connectedUser.peek();
  effect(() => {
    if (connectedUser.value !== before && connectedUser.value !== undefined) queueMicrotask(onReset);
    before = connectedUser.value;
  });
}

export async function signIn(credentials: { user: string; password: string } | { token: string }): Promise<void> {
  await request("POST", "/v1/sign-in", { json: credentials });
  await loadSignInStatus();
}

export async function signOut(): Promise<void> {
  await request("DELETE", "/v1/sign-in");
  forgetUser();
  signOuts?.postMessage(null);
  await loadSignInStatus();
}
