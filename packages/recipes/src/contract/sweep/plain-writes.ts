import { NodeExistsError } from "@vivarium/client";
import { defineEntry } from "../entry.ts";

/** The client's own writes, which the sweep treats like a recipe. */
export const PLAIN_CLIENT = defineEntry<null>({
  name: "ZooKeeper",
  create: () => null,
  methods: {},
  use: async () => undefined,
  busy: {
    "pipelined writes"(context) {
      const { self, peer, plain, writeReceipt } = context;
      self.repeat("pipeline", () => context.pipeline(6));
      peer.repeat("create", () => writeReceipt((receipt) => plain(peer.zk.create(receipt))));
    },
    "safe writes"({ self, peer, path, wait, plain, write, writeReceipt, dataOf }) {
      const { zk } = self;
      self.repeat("idempotent create", () =>
        writeReceipt((receipt) => plain(zk.create(receipt, "data", { idempotent: true, ...wait }))),
      );
      self.repeat("idempotent setData", () =>
        write(
          (token) => plain(zk.setData(path, token, { idempotent: true, ...wait })),
          (token) => dataOf(path) === token,
        ),
      );
      peer.repeat("create", () =>
        plain(peer.zk.create(path)).catch((error) => {
          if (!(error instanceof NodeExistsError)) throw error;
        }),
      );
    },
    "guaranteed delete"({ self, peer, path, plain, nextToken, require, atEnd, server }) {
      self.repeat("delete", async () => {
        const node = `${path}-${nextToken()}`;
        await plain(peer.zk.create(node));
        const check = () => atEnd(() => require(server.node(node) === undefined, `${node} was never deleted`));
        await plain(self.zk.delete(node, { guaranteed: true })).then(check, (error) => {
          if (error.mayHaveHappened) check();
          throw error;
        });
      });
      peer.repeat("write", () => plain(peer.zk.create(path, nextToken(), { orSet: true })));
    },
  },
});
