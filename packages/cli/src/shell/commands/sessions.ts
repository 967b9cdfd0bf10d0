import { ShellUsageError } from "../language/shell-usage-error.ts";
import { value } from "../results/result.ts";
import { hex, sessionText } from "../results/stat-text.ts";
import { type Command, command, type Shell } from "./command.ts";
import { booleanFlag, optional, path, required, text, textUnlessSwitch } from "./parameters.ts";
import { sendFourLetterWord, serversOf } from "./servers.ts";
import { readNodes } from "./walk.ts";

const sessionInfo = command({
  name: "sessionInfo",
  aliases: ["session_info"],
  topic: "ensemble",
  description: "Shows the state, ID and timeout of this session.",
  args: { match: optional(text) },
  flags: {},
  example: "sessionInfo",
  async *run({ match = "" }, { zk, signal }) {
    await zk.connected({ signal });
    const { id, lastZxid = 0 } = zk.session;
    const fields = {
      state: zk.state,
      sessionid: sessionText(id),
      timeout: zk.sessionTimeoutMs,
      server: zk.server,
      last_zxid: hex(lastZxid),
    };
    const lines = Object.entries(fields).map(([name, text]) => `${name}=${text}`);
    yield value(fields, lines.filter((line) => line.includes(match)).join("\n"));
  },
});

/** Returns client addresses by session ID. Requires `cons` in the servers' 4lw.commands.whitelist. */
async function endpoints(shell: Shell, hosts: string | undefined): Promise<Map<string, string>> {
  const addressBySession = new Map<string, string>();
  for (const server of serversOf(shell, hosts)) {
    const response = await sendFourLetterWord(shell, server, "cons");
    if (/whitelist/.test(response))
      throw new ShellUsageError(`${server} does not allow cons. Add it to 4lw.commands.whitelist.`);
    if (response.startsWith("cons is not executed")) throw new ShellUsageError(`${server}: ${response.trim()}`);
    for (const [, address = "", id = ""] of response.matchAll(/^ *\/([^\s(]+)\[\d+\]\([^\s(]*\bsid=(\w+)/gm))
      addressBySession.set(id, address);
  }
  return addressBySession;
}

/** Replaces the IP address in "10.0.0.1:4711" with its host name, if a reverse DNS lookup finds one. */
async function withHostName(address: string): Promise<string> {
  const { lookupService } = await import("node:dns/promises");
  const [, host = "", port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  try {
    return `${(await lookupService(host, 0)).hostname}:${port}`;
  } catch {
    return address;
  }
}

const reverse = booleanFlag("", "Resolve the address to a host name");

const sessionEndpoint = command({
  name: "sessionEndpoint",
  aliases: ["session_endpoint"],
  topic: "ensemble",
  description: "Shows the client address of a session.",
  args: { session: required(text), hosts: optional(textUnlessSwitch) },
  flags: { reverse },
  switches: ["reverse"],
  example: "sessionEndpoint 0x1000a3c5f2b0000",
  async *run({ session, hosts, reverse }, shell) {
    if (!/^(0x)?[0-9a-f]+$/i.test(session))
      throw new ShellUsageError(`Invalid session ID "${session}": expected a hexadecimal number.`);
    const address = (await endpoints(shell, hosts)).get(sessionText(BigInt(`0x${session.replace(/^0x/i, "")}`)));
    if (address === undefined) throw new ShellUsageError(`No session info for ${session}.`);
    yield value(reverse ? await withHostName(address) : address);
  },
});

const ephemeralEndpoint = command({
  name: "ephemeralEndpoint",
  aliases: ["ephemeral_endpoint"],
  topic: "ensemble",
  description: "Shows the session that owns an ephemeral node, and its client address.",
  args: { path: required(path), hosts: optional(textUnlessSwitch) },
  flags: { recursive: booleanFlag("R", "Include all ephemeral descendants"), reverse },
  switches: ["recursive", "reverse"],
  example: "ephemeralEndpoint /services/web/web-1",
  async *run({ path: root, hosts, recursive, reverse }, shell) {
    const { zk, signal, progress } = shell;
    let addressCache: Map<string, string> | undefined;
    for await (const { path, stat } of readNodes(zk, root, { signal, progress, depth: recursive ? undefined : 0 })) {
      if (stat.ephemeralOwner === 0n && recursive) continue;
      if (stat.ephemeralOwner === 0n) throw new ShellUsageError(`${path} is not ephemeral.`);
      addressCache ??= await endpoints(shell, hosts);
      const session = sessionText(stat.ephemeralOwner);
      const ipAddress = addressCache.get(session) ?? "";
      const address = reverse ? await withHostName(ipAddress) : ipAddress;
      yield value({ path, session, address }, `${recursive ? `${path}: ` : ""}${session} ${address}`.trimEnd());
    }
  },
});

export const sessions: readonly Command[] = [sessionInfo, sessionEndpoint, ephemeralEndpoint];
