/** `--tunnel`: servers that only another machine can reach. Each gets a port here, and each connection to it an `ssh -W`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { parseConnectString } from "@vivarium/client";
import { formatHostAndPort } from "@vivarium/core/protocol";
import { UsageError } from "./language/usage-error.ts";

const HERE = "127.0.0.1";

export interface TunnelOptions {
  /** As ssh takes it: user@host. */
  readonly gateway: string;
  readonly environment: NodeJS.ProcessEnv | undefined;
  readonly complain: (text: string) => void;
}

/** Returns the connect string to use in the place of `hosts`. Its ports keep no process alive. */
export async function tunnelTo(hosts: string, options: TunnelOptions): Promise<string> {
  const { hosts: servers, chroot, srvName } = parseConnectString(hosts);
  if (srvName !== undefined) throw new UsageError("--tunnel needs the servers by name: host:port,host:port.");
  const entrances = servers.map(async (server) => {
    const listener = createServer({ noDelay: true }, (socket) => carry(socket, formatHostAndPort(server), options));
    await once(listener.listen(0, HERE), "listening");
    return `${HERE}:${(listener.unref().address() as AddressInfo).port}`;
  });
  return `${(await Promise.all(entrances)).join(",")}${chroot}`;
}

function carry(socket: Socket, server: string, { gateway, environment, complain }: TunnelOptions): void {
  // The keyboard is the shell's: ssh cannot ask for a password. Detached, it outlives the Ctrl-C after which the session is closed.
  const ssh = spawn("ssh", ["-o", "BatchMode=yes", "-W", server, "--", gateway], { env: environment, detached: true });
  ssh.on("error", (error) => complain(`--tunnel needs the program ssh: ${error.message}\n`));
  ssh.stderr.setEncoding("utf8").on("data", complain);
  socket.on("close", () => ssh.kill());
  for (const stream of [socket, ssh.stdin]) stream.on("error", () => socket.destroy());
  socket.pipe(ssh.stdin);
  ssh.stdout.pipe(socket);
}
