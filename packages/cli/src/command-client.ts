import type { ClientOptions } from "@vivarium/client";

/**
 * The client options of a command that does one job and exits. An expired session or an unreachable server fails the
 * pending call, and the command reports that error. The listener keeps the client from also printing a process
 * warning.
 */
export const COMMAND_CLIENT_OPTIONS: ClientOptions = { renewSession: false, onSessionEvent: () => undefined };
