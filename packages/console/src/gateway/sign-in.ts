import { batch, computed, effect, type Signal, signal } from "@preact/signals";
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
 * Increases when an identity ends: the user signs out, the sign-in expires or is lost in a restart of the gateway, or
 * another user takes over. Views and dialogs are keyed by it. Code that stores a response outside a view must drop it if
 * this number has changed since the request.
 */
export const userGeneration = signal(0);

const firstStatus = Promise.withResolvers<void>();
/** Resolves when `signInStatus` has come from the gateway. Until then its user is null, even after a sign-in. */
export const signInStatusLoaded = firstStatus.promise;

/** The user whose sign-in has ended without a sign-out, until the next sign-in. */
export const expiredUser = signal<string | null>(null);

/** @param mayReturn true if the sign-in has only expired, so that the same user may continue */
type IdentityListener = (mayReturn: boolean) => void;
const listeners: IdentityListener[] = [];

/** Calls `listener` whenever an identity ends, before the views are rendered again. */
export function onIdentityEnd(listener: IdentityListener): void {
  listeners.push(listener);
}

/**
 * Returns a signal for module-level state that holds what a user has read. It returns to `initial` when the identity
 * ends, so that value must not be mutated.
 */
export function identitySignal<T>(initial: T): Signal<T> {
  const state = signal(initial);
  onIdentityEnd(() => {
    state.value = initial;
  });
  return state;
}

function endIdentity(mayReturn: boolean): void {
  batch(() => {
    userGeneration.value++;
    for (const listener of listeners) listener(mayReturn);
  });
}

/** Tells the other tabs of a sign-in or sign-out. They could not distinguish a sign-out from an expiry. */
let otherTabs: BroadcastChannel | undefined;
/** A status response is ignored if a later request or a sign-out has overtaken it. */
let [lastRequested, lastApplied] = [0, 0];

function applySignOut(): void {
  lastApplied = ++lastRequested;
  batch(() => {
    signInStatus.value = { ...signInStatus.peek(), user: null };
    expiredUser.value = null;
    endIdentity(false);
  });
}

function applyStatus(status: SignInStatus): void {
  const before = signInStatus.peek();
  if (JSON.stringify(status) === JSON.stringify(before)) return;
  const lastUser = before.user ?? expiredUser.peek();
  const hasOtherUser = lastUser !== null && status.user !== null && status.user !== lastUser;
  const hasOtherCertificate = before.certificate !== null && status.certificate !== before.certificate;
  batch(() => {
    signInStatus.value = status;
    expiredUser.value = status.user === null ? lastUser : null;
    if (hasOtherUser || hasOtherCertificate) endIdentity(false);
    else if (before.user !== null && status.user === null) endIdentity(true);
  });
}

const POLL_INTERVAL_MS = 3000;
/** The timeout of a status request. A network partition produces no error, so only a timeout can detect it. */
const TIMEOUT_MS = 8000;

async function loadSignInStatus(): Promise<void> {
  const number = ++lastRequested;
  const response = await request("GET", "/v1/sign-in", { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const status = (await response.json()) as SignInStatus;
  if (number < lastApplied) return;
  lastApplied = number;
  applyStatus(status);
  firstStatus.resolve();
}

/**
 * Polls the sign-in status while the console is open.
 * @param onReset called when the user changes or an outage ends
 */
export function pollSignInStatus(onReset: () => void): void {
  otherTabs = new BroadcastChannel(`vivarium.sign-in ${gatewayUrl}`);
  otherTabs.onmessage = ({ data }) => {
    if (data === "sign-out") applySignOut();
    else loadSignInStatus().catch(() => undefined);
  };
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
  otherTabs?.postMessage("sign-in");
  await loadSignInStatus();
}

/** Ends the sign-in as an expiry does, so that the user can correct the password and keep the drafts. */
export async function expireSignIn(): Promise<void> {
  await request("DELETE", "/v1/sign-in");
  otherTabs?.postMessage("expiry");
  await loadSignInStatus();
}

export async function signOut(): Promise<void> {
  await request("DELETE", "/v1/sign-in");
  applySignOut();
  otherTabs?.postMessage("sign-out");
}
