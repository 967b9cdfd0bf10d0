import { isProgrammingError } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import {
  decodeNotification,
  encodeNotification,
  NO_VOTE,
  NOTIFICATION_VERSION,
  type Notification,
  ownCapabilities,
  ServerState,
  type Zxid,
} from "@vivarium/core/protocol";
import { LogThrottle } from "@vivarium/core/runtime";
import { ElectionTransport } from "../../quorum-transport/index.ts";
import type { BaseServerOptions } from "../../service/index.ts";
import { configuredMembership } from "../membership/configured-membership.ts";
import { PeerHandshakes } from "../peer-handshakes.ts";

const SURVEY_TIMEOUT_MS = 3000;
const RESEND_INTERVAL_MS = 250;

/**
 * Asks the other members of a stopped member how far their data reaches. It uses the election port, in that member's
 * name and with its credentials, because the client port may need others and tells nothing without a quorum. The
 * question is a notification of an old round without a candidate, which no server counts as a vote.
 *
 * @returns by server ID, the last zxid of each member that answered; null if its answer does not reveal that, and
 *   "stopped" if another survey is running in its name
 * @throws ConfigError
 */
export async function surveyMembers(
  options: Pick<BaseServerOptions, "config" | "environment" | "logger">,
): Promise<Map<number, Zxid | null | "stopped">> {
  const { config, environment, logger } = options;
  const { clock } = environment;
  const membership = configuredMembership(config);
  const { id, members } = membership;
  const others = [...members.keys()].filter((other) => other !== id);
  const log = new LogThrottle({ logger, clock });
  const handshakes = new PeerHandshakes({ config, environment, membership, log });
  await handshakes.open();
  const answers = new Map<number, Notification>();
  const isFinal = (from: number): boolean => answers.get(from)?.extension?.history !== undefined;
  const transport = new ElectionTransport({
    ...environment,
    handshake: handshakes.election,
    ...(handshakes.electionLogin && { login: handshakes.electionLogin }),
    log,
    id,
    members,
    onAllAddresses: config.quorumListenOnAllIps,
    onMessage(from, payload) {
      try {
        const answer = decodeNotification(payload);
        const isMisdirected = (answer.extension?.serverId ?? from) !== from;
        if (others.includes(from) && !isMisdirected && !isFinal(from)) answers.set(from, answer);
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
      }
    },
  });
  // A member with a higher ID answers on a connection that it opens itself.
  const listening = transport.listen(1).catch((error: Error) => {
    if (isProgrammingError(error)) throw error;
    logger.warn("cannot listen on the election port, so some members cannot answer", { problem: error.message });
  });
  const question = encodeNotification({
    state: ServerState.LOOKING,
    leader: NO_VOTE,
    zxid: NO_VOTE,
    electionEpoch: 0,
    peerEpoch: NO_VOTE,
    version: NOTIFICATION_VERSION,
    config: membership.notificationText,
    extension: { capabilities: ownCapabilities(config), serverId: id, wantsReply: true },
  });
  for (let waitedMs = 0; waitedMs < SURVEY_TIMEOUT_MS && !others.every(isFinal); waitedMs += RESEND_INTERVAL_MS) {
    for (const to of others) if (!isFinal(to)) transport.send(to, question);
    await new Promise<void>((resolve) => clock.setTimer(RESEND_INTERVAL_MS, resolve));
  }
  await transport.close();
  await listening;
  handshakes.close();
  return new Map([...answers].map(([from, answer]) => [from, isQuestion(answer) ? "stopped" : lastZxidIn(answer, id)]));
}

/** Whether a notification is the question of a survey. The election rounds of a running server start at 1. */
function isQuestion({ electionEpoch, extension }: Notification): boolean {
  return electionEpoch === 0 && extension?.wantsReply === true && extension.history === undefined;
}

/**
 * Apache servers answer only with their vote. During an election it names the latest data that the
 * sender knows of. Afterwards it is out of date, and so is a vote for the member that asks.
 */
function lastZxidIn({ extension, state, leader, zxid }: Notification, askingId: number): Zxid | null {
  if (extension?.history !== undefined) return extension.history.lastZxid;
  return state === ServerState.LOOKING && leader !== NO_VOTE && leader !== askingId ? zxid : null;
}
