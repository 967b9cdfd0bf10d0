import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** Runs `work` with a TCP proxy on loopback that adds `roundTripMs` to the round trip to a server. */
export async function withDelayingProxy(
  { port }: { readonly port: number },
  roundTripMs: number,
  work: (proxy: { readonly port: number }) => Promise<void>,
): Promise<void> {
  // Timers of equal duration fire in order, so the data keeps its order.
  const forward = (from: Socket, to: Socket): void => {
    from.on("data", (chunk) => setTimeout(() => to.write(chunk), roundTripMs / 2));
    from.on("close", () => setTimeout(() => to.end(), roundTripMs / 2));
    from.on("error", () => to.destroy());
  };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: "127.0.0.1", port, noDelay: true });
    forward(client, server);
    forward(server, client);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  try {
    await work(proxy.address() as AddressInfo);
  } finally {
    proxy.close();
  }
}
