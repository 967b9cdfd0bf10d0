import { signal } from "@preact/signals";
import { messageOf, type Problem } from "./error-messages.ts";

/** Options of a request to the gateway. */
export interface RequestOptions {
  readonly query?: Readonly<Record<string, string | number | boolean>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** A body that is serialized as JSON. */
  readonly json?: unknown;
  /** A raw body. */
  readonly bytes?: Uint8Array;
  readonly signal?: AbortSignal | undefined;
}

/** A failed request. `message` is for display, and `code` is for program logic. */
class GatewayError extends Error {
  override readonly name = "GatewayError";
  readonly status: number;
  /** The error code, such as "NONODE", or "" if the response has none. */
  readonly code: string;

  constructor(status: number, detail: string, code: string) {
    super(detail);
    this.status = status;
    this.code = code;
  }
}

/** False while the gateway is unreachable. The console then shows a banner and keeps retrying. */
export const isReachable = signal(true);

/** The URL of the gateway that served the console, with the path prefix of a reverse proxy. Empty outside a browser. */
export const gatewayUrl =
  typeof location === "undefined" ? "" : location.origin + location.pathname.replace(/\/console\/[^/]*$/, "");

/** The statuses with which a reverse proxy reports that it cannot reach the gateway. */
const PROXY_FAILURES = [502, 503, 504];

/**
 * Sends a request to the gateway that served the console.
 * @param address a path from the gateway's root, such as "/v1/multi"
 * @throws {@link GatewayError} for a network failure or an error status, or an `AbortError` if `signal` aborts
 */
export async function request(method: string, address: string, options: RequestOptions = {}): Promise<Response> {
  const { query = {}, headers = {}, json, bytes } = options;
  const search = new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)])).toString();
  const response = await fetchTrackingReachability(`${gatewayUrl}${address}${search === "" ? "" : `?${search}`}`, {
    method,
    signal: options.signal ?? null,
    headers: json === undefined ? headers : { "content-type": "application/json", ...headers },
    ...(json === undefined ? {} : { body: JSON.stringify(json) }),
    ...(bytes === undefined ? {} : { body: bytes as BodyInit }),
  });
  if (response.ok) return response;
  throw await errorFromResponse(response);
}

async function fetchTrackingReachability(address: string, init: RequestInit): Promise<Response> {
  const response = await fetch(address, init).catch((error: unknown) => {
    if (wasAborted(error)) throw error;
  });
  if (response === undefined || isProxyFailure(response)) {
    isReachable.value = false;
    throw new GatewayError(0, "The gateway is unreachable.", "UNREACHABLE");
  }
  isReachable.value = true;
  return response;
}

const isProxyFailure = ({ status, headers }: Response): boolean =>
  PROXY_FAILURES.includes(status) && headers.get("content-type")?.includes("json") !== true;

async function errorFromResponse(response: Response): Promise<GatewayError> {
  const problem = (await response.json().catch(() => ({}))) as Problem;
  return new GatewayError(response.status, messageOf(problem, response.status), problem.code ?? "");
}

/** Whether the gateway rejected a request, which therefore had no effect. */
export const wasRefused = (error: unknown): boolean =>
  error instanceof GatewayError && error.status >= 400 && error.status < 500;
/** Whether the gateway or a server refused a request because of a rate limit. */
export const wasThrottled = (error: unknown): boolean =>
  error instanceof GatewayError && (error.status === 429 || error.code === "THROTTLEDOP");
export const wasAborted = (error: unknown): boolean => (error as Error).name === "AbortError";
/** Whether `error` is a {@link GatewayError} with one of these codes. */
export const hasErrorCode = (error: unknown, ...codes: string[]): boolean =>
  error instanceof GatewayError && codes.includes(error.code);
