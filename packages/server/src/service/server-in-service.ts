import type { ZooKeeperServer } from "./zookeeper-server.ts";

/**
 * The view of a serving server that four-letter words, metrics and admin commands get. They can inspect it and close
 * sessions, but cannot submit client requests.
 */
export type ServerInService = Pick<
  ZooKeeperServer,
  | "audit"
  | "auth"
  | "clock"
  | "closeSession"
  | "config"
  | "connectionOf"
  | "connectionThrottle"
  | "extensions"
  | "lastProcessedZxid"
  | "lastZxid"
  | "latestCommitted"
  | "listener"
  | "log"
  | "logger"
  | "memory"
  | "nowMs"
  | "scheduler"
  | "sessions"
  | "startedMs"
  | "stats"
  | "tree"
> & { readonly dispatcher: { readonly outstanding: number } };
