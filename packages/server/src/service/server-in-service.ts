import type { ZooKeeperServer } from "./zookeeper-server.ts";

/** What words, figures and admin commands get of a server: they look, and may end a session. No request passes through here. */
export type ServerInService = Pick<
  ZooKeeperServer,
  | "audit"
  | "auth"
  | "clock"
  | "closeSession"
  | "config"
  | "connectionOf"
  | "connectionThrottle"
  | "lastProcessedZxid"
  | "lastZxid"
  | "latestCommitted"
  | "listener"
  | "log"
  | "logger"
  | "memory"
  | "nowMs"
  | "sessions"
  | "startedMs"
  | "stats"
  | "tree"
> & { readonly dispatcher: { readonly outstanding: number } };
