/** Durability and recovery scenarios that involve only the files of one server. */
import assert from "node:assert/strict";
import { makeZxid } from "@vivarium/core/protocol";
import { LoneStorage } from "./lone-storage.ts";
import type { Scenario } from "./scenario.ts";

export const scenarios: readonly Scenario[] = [
  {
    about: ["ZOOKEEPER-2307"],
    title: "an epoch that cannot be written does not take effect",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      const { epochs } = lone.storage;
      await lone.wait(epochs.load(0));
      lone.disk.fault = (operation) => (operation === "rename" ? "EIO" : null);
      await assert.rejects(lone.wait(epochs.setAcceptedEpoch(2)), /EIO/);
      await assert.rejects(lone.wait(epochs.setCurrentEpoch(2)), /EIO/);
      assert.deepEqual([epochs.acceptedEpoch, epochs.currentEpoch], [0, 0], "the epochs in memory match the disk");
    },
    mutants: [
      {
        broken: "memory changes first",
        file: "storage/epoch-files.ts",
        from: 'this.#acceptedEpoch = await this.#write("acceptedEpoch", epoch);',
        to: 'this.#acceptedEpoch = epoch; await this.#write("acceptedEpoch", epoch);',
        fails: /the epochs in memory match the disk/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-1653"],
    title: "an Apache server stopped before renaming currentEpoch.tmp",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      await lone.snapshot();
      await lone.write(makeZxid(1, 1));
      for (const [name, text] of [
        ["acceptedEpoch", "1"],
        ["currentEpoch", "0"],
        ["currentEpoch.tmp", "1\n"],
      ] as const) {
        await lone.put(name, new TextEncoder().encode(text));
      }
      await lone.close();
      await lone.open();
      await lone.wait(lone.storage.epochs.load(makeZxid(1, 1)));
      assert.equal(lone.storage.epochs.currentEpoch, 1);
    },
    mutants: [
      {
        broken: "the temporary file is ignored",
        file: "storage/epoch-files.ts",
        from: "if (unfinished?.trimEnd() === String(lastEpoch))",
        to: "if (false)",
        fails: /Expected values/,
      },
    ],
  },
  {
    about: ["truncate-to-missing-zxid"],
    title: "a log is truncated to a zxid that it does not contain",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      await lone.snapshot();
      await lone.write(makeZxid(1, 1), makeZxid(1, 2), makeZxid(2, 1), makeZxid(2, 2));
      await lone.wait(lone.storage.truncate(makeZxid(1, 5)));
      await lone.recover();
      assert.equal(lone.tree.lastProcessedZxid, makeZxid(1, 2));
    },
    mutants: [
      {
        broken: "the first record after that zxid is kept",
        file: "storage/truncation.ts",
        from: "const isKept = found <= zxid;",
        to: "const isKept = last < zxid;",
        fails: /Expected values/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2325", "ZOOKEEPER-3056", "ZOOKEEPER-3644"],
    title: "the snapshots are missing but the log exists",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      await lone.write(1, 2);
      await lone.snapshot();
      await lone.close();
      await lone.remove("snapshot.2");
      await assert.rejects(lone.open(), /there is a log, but no snapshot/);
      // A server older than 3.5 may have no snapshot. With trustEmptySnapshot, the entire log is replayed.
      lone.disk.kill();
      await lone.open({ trustEmptySnapshot: true });
      assert.ok(lone.has(1) && lone.has(2), "the log is replayed");
    },
    mutants: [
      {
        broken: "the server starts with what is left",
        file: "storage/recovery.ts",
        from: "if (snapshot === null && !trustEmptySnapshot)",
        to: "if (false)",
        fails: /Missing expected rejection/,
      },
      {
        broken: "the log is not replayed",
        file: "storage/recovery.ts",
        from: "builder.apply(state, decodeTxn(entry, zxid, directories.logs));",
        to: "",
        fails: /the log is replayed/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-3231"],
    title: "the newest snapshots are incomplete when old files are purged",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      for (let zxid = 1; zxid <= 6; zxid++) {
        await lone.write(zxid);
        await lone.snapshot();
        lone.storage.rollLog();
      }
      for (const zxid of [4, 5, 6]) await lone.spoil(`snapshot.${zxid}`, (bytes) => bytes.slice(0, -1));
      await lone.wait(lone.storage.purge());
      await lone.close();
      await lone.open();
      for (let zxid = 1; zxid <= 6; zxid++) assert.ok(lone.has(zxid), `transaction ${zxid} is recovered`);
    },
    mutants: [
      {
        broken: "incomplete snapshots count toward the retained ones",
        file: "storage/purge.ts",
        from: "retained.length < snapRetainCount && (await isUsable(disk, snapshot))",
        to: "retained.length < snapRetainCount",
        fails: /neither this snapshot nor any older one can be read/,
      },
    ],
  },
  {
    about: ["ZOOKEEPER-2332", "ZOOKEEPER-1621"],
    title: "a log file was created but never written",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      await lone.snapshot();
      await lone.write(1, 2);
      await lone.close();
      await lone.put("log.3", new Uint8Array(0));
      await lone.open();
      assert.ok(lone.has(2));
      await lone.write(3);
      await lone.close();
      await lone.spoil("log.1", () => new Uint8Array(0));
      await assert.rejects(lone.open(), /the file is empty, but it is not the last of the log|missing/);
    },
    mutants: [
      {
        broken: "it prevents the start",
        file: "storage/txn-log-reader.ts",
        from: "if (tail !== null) this.#tails.push(tail);",
        to: "if (tail !== null) throw corruptionOf(tail);",
        fails: /the file is empty/,
      },
      {
        broken: "an empty file is skipped even in the middle of the log",
        file: "storage/txn-log-reader.ts",
        from: "this.#checkSuccession(zxid, path, offset);",
        to: "this.#tails = [];",
        fails: /Missing expected rejection/,
      },
    ],
  },
  {
    about: ["failed-snapshot-candidate"],
    title: "corruption is found near the end of the newest snapshot",
    async play() {
      const lone = new LoneStorage();
      await lone.open();
      await lone.snapshot();
      await lone.write(1, 2, 3);
      lone.tree.sessions.set(7n, 4000);
      await lone.snapshot();
      await lone.spoil("snapshot.3", (bytes) => bytes.with(bytes.length - 20, 1 + (bytes.at(-20) as number)));
      await lone.close();
      await lone.open();
      assert.ok(lone.has(3));
      assert.deepEqual([...lone.tree.sessions], [], "nothing of it is left");
    },
    mutants: [
      {
        broken: "the partially loaded state is reused",
        file: "storage/snapshot-reader.ts",
        from: "const sink = createSink(file.zxid);",
        to: "const sink = (options.theOne ??= createSink(file.zxid));",
        fails: /neither this snapshot nor any older one can be read/,
      },
    ],
  },
  {
    about: ["digest-off-lastProcessedZxid-on"],
    title: "a snapshot has a last processed zxid but no digest",
    async play() {
      const lone = new LoneStorage();
      await lone.open({ serializeLastProcessedZxid: true });
      await lone.write(1, 2);
      await lone.wait(lone.storage.takeSnapshot(Object.assign(lone.tree.snapshotSource(), { digest: () => null })));
      await lone.close();
      await lone.open();
      assert.ok(lone.has(2));
    },
    mutants: [
      {
        broken: "the first section after the nodes is always parsed as the digest",
        file: "storage/snapshot-parser.ts",
        from: "if (reader.remaining > ZXID_SECTION_BYTES) this.#digestSection();",
        to: "if (reader.remaining > 0) this.#digestSection();",
        fails: /neither this snapshot nor any older one can be read/,
      },
    ],
  },
];
