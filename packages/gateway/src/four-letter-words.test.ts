import assert from "node:assert/strict";
import { test } from "node:test";
import { isRefusal, parseConnections, parseDump, parseMetrics, parsePathsBySession } from "./four-letter-words.ts";

test("cons output is parsed, and connections without a session are skipped", () => {
  const output = ` /127.0.0.1:35658[1](queued=0,recved=7,sent=8,sid=0x1a2a97e6e8a0001,lop=PING,est=1798141058124,to=10000,lcxid=0x0,lzxid=0xffffffffffffffff,lresp=781,llat=0,minlat=0,avglat=1,maxlat=3)
 /0:0:0:0:0:0:0:1:35660[1](queued=2,recved=1,sent=1,sid=0x2,lop=SESS,est=5,to=4000,lzxid=0x1,lresp=1,llat=0,minlat=0,avglat=0,maxlat=0)
 /127.0.0.1:35688[0](queued=0,recved=1,sent=0)

`;
  const [first, second, ...others] = parseConnections(output);
  assert.deepEqual(first, {
    session: "0x1a2a97e6e8a0001",
    address: "127.0.0.1:35658",
    timeoutMs: 10_000,
    connectedAtMs: 1798141058124,
    received: 7,
    sent: 8,
    queued: 0,
    avgLatencyMs: 1,
    maxLatencyMs: 3,
  });
  assert.equal(second?.address, "0:0:0:0:0:0:0:1:35660");
  assert.deepEqual(others, []);
});

const leader = `SessionTracker dump:
Session Sets (1)/(1):
1 expire at Thu Dec 24 19:37:48 UTC 2026:
\t0x1a
ephemeral nodes dump:
Sessions with Ephemerals (1):
0x1a:
\t/a b
\t/c
Connections dump:
Connections Sets (1)/(1):
1 expire at Thu Dec 24 19:37:57 UTC 2026:
\tip: /127.0.0.1:35658 sessionId: 0x1a
`;
const follower = `SessionTracker dump:
Global Sessions(2):
0x1a\t4000ms
0x1b\t30000ms
ephemeral nodes dump:
Sessions with Ephemerals (0):
Connections dump:
`;

test("sessions and ephemeral nodes are parsed from the dump of a leader and of a follower", () => {
  assert.deepEqual(parseDump(leader), { sessions: ["0x1a"], ephemerals: new Map([["0x1a", ["/a b", "/c"]]]) });
  assert.deepEqual(parseDump(follower), { sessions: ["0x1a", "0x1b"], ephemerals: new Map() });
});

test("wchc output, mntr output and whitelist errors are parsed", () => {
  assert.deepEqual(
    parsePathsBySession("0x1a\n\t/a\n0x1b\n\t/b\n\t/c\n"),
    new Map([
      ["0x1a", ["/a"]],
      ["0x1b", ["/b", "/c"]],
    ]),
  );
  assert.deepEqual(parseMetrics("zk_version\t3.9.5\nzk_avg_latency\t0.5\nzk_x\t\n"), {
    zk_version: "3.9.5",
    zk_avg_latency: 0.5,
    zk_x: "",
  });
  assert.ok(isRefusal("cons is not executed because it is not in the whitelist.\n"));
});

test("a session may have millions of paths, and a path may contain a Unicode line separator", () => {
  assert.equal(parsePathsBySession(`0x1\n${"\t/\n".repeat(4_000_000)}`).get("0x1")?.length, 4_000_000);
  const path = "/a\u2028ephemeral nodes dump:\u2028";
  assert.deepEqual(parseDump(`ephemeral nodes dump:\n0x1:\n\t${path}\n`).ephemerals, new Map([["0x1", [path]]]));
});
