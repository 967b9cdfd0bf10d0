import { resolve } from "node:path";
import { isWildcardAddress } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { adminCommandsAt, reachableAt } from "./local-address.ts";

export interface GreetingOptions {
  readonly version: string;
  readonly config: ServerConfig;
  readonly address: { readonly host: string; readonly port: number };
  readonly adminPort?: number | undefined;
  readonly httpPort?: number | undefined;
}

/** Returns the startup banner: the server's address and data directory, and how to connect to it and stop it. */
export function greeting(options: GreetingOptions): string {
  const { version, config, address, adminPort, httpPort } = options;
  const everywhere = address.host === "" || isWildcardAddress(address.host);
  const place = reachableAt(address);
  const data = resolve(config.dataDir);
  const log = resolve(config.dataLogDir);
  const rows: [string, string][] = [
    ["serves", everywhere ? `port ${address.port} on all interfaces` : place],
    ["data", log === data ? data : `${data}, transaction log ${log}`],
    [
      "settings",
      config.file === undefined ? "defaults (npx vivarium server --help-settings lists them)" : resolve(config.file),
    ],
    ["connect", `npx vivarium shell ${place}  or  zkCli.sh -server ${place}`],
    ["from Node", `import { connect } from "@vivarium/client";  await connect("${place}")`],
    ...(adminPort === undefined ? [] : [adminRow(config, adminPort)]),
    ...(httpPort === undefined ? [] : [httpRow(config, httpPort)]),
    ["stop", "Ctrl-C"],
  ];
  const lines = rows.map(([name, value]) => `  ${name.padEnd(9)}  ${value}`);
  return `\nVivarium ${version}, a ZooKeeper server\n\n${lines.join("\n")}\n\n`;
}

function adminRow(config: ServerConfig, port: number): [string, string] {
  return ["admin", `${adminCommandsAt(config, port)}  /readyz  /metrics`];
}

function httpRow({ gatewayHost, gatewayConsole, gatewayHttps }: ServerConfig, port: number): [string, string] {
  const place = `${gatewayHttps ? "https" : "http"}://${reachableAt({ host: gatewayHost, port })}`;
  return gatewayConsole === "off" ? ["http", `curl ${place}/v1/children/`] : ["console", `${place}/`];
}
