import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { parseConnectString } from "@vivarium/client";
import { formatHostAndPort } from "@vivarium/core/protocol";
import { ShellUsageError } from "./language/shell-usage-error.ts";

const LOOPBACK = "127.0.0.1";

export interface TunnelOptions {
  /** The SSH jump host, as user@host. */
  readonly jumpHost: string;
  readonly environment: NodeJS.ProcessEnv | undefined;
  readonly printError: (text: string) => void;
}

/**
 * Implements `--tunnel`. Opens a local port for each server, and forwards each connection to it through `ssh -W`. The
 * listeners do not keep the process alive.
 *
 * @returns the connect string to use instead of `hosts`
 */
export async function tunnelTo(hosts: string, options: TunnelOptions): Promise<string> {
  const { hosts: servers, chroot, srvName } = parseConnectString(hosts);
  if (srvName !== undefined)
    throw new ShellUsageError("--tunnel does not support DNS SRV lookup. List the servers as host:port,host:port.");
  const localAddresses = servers.map(async (server) => {
    const listener = createServer({ noDelay: true }, (socket) => forward(socket, formatHostAndPort(server), options));
    await once(listener.listen(0, LOOPBACK), "listening");
    return `${LOOPBACK}:${(listener.unref().address() as AddressInfo).port}`;
  });
  return `${(await Promise.all(localAddresses)).join(",")}${chroot}`;
}

function forward(socket: Socket, server: string, { jumpHost, environment, printError }: TunnelOptions): void {
  // BatchMode stops ssh from prompting, because the shell owns the terminal. ssh is detached so that it survives Ctrl-C
  // and the shell can still close its session.
  const ssh = spawn("ssh", ["-o", "BatchMode=yes", "-W", server, "--", jumpHost], {
    env: environment,
    detached: true,
    windowsHide: true,
  });
  ssh.on("error", (error) => printError(`--tunnel could not run ssh: ${error.message}\n`));
  ssh.stderr.setEncoding("utf8").on("data", printError);
  socket.on("close", () => ssh.kill());
  for (const stream of [socket, ssh.stdin]) stream.on("error", () => socket.destroy());
  socket.pipe(ssh.stdin);
  ssh.stdout.pipe(socket);
}
