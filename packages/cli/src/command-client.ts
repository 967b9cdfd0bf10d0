import type { ClientOptions } from "@vivarium/client";
import { PACED } from "@vivarium/client/internal";

/**
 * The client options of a command that does one job and exits. An expired session or an unreachable server fails the
 * pending call, and the command reports that error. The listener keeps the client from also printing a process
 * warning. A rate limit only slows the command down.
 */
export const COMMAND_CLIENT_OPTIONS: ClientOptions = { ...PACED, renewSession: false, onSessionEvent: () => undefined };
