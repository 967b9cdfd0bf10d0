/** The HTTP gateway: a REST API for znodes, with changes as server-sent events. */
export type { ConsoleOptions } from "./console.ts";
export { type Gateway, type GatewayOptions, openGateway, type TlsLayer } from "./open-gateway.ts";
