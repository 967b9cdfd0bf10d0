// Parses four-letter word responses and keeps the parts that must be equal on both servers: sessions, watches, node and
// connection counts, settings, and the format of the remaining text. Times, sizes and rates are dropped.

const lines = (text) => text.split("\n").filter((line) => line !== "");
const sorted = (list) => [...list].sort((a, b) => (a < b ? -1 : 1));

/** Parses `key<separator>value` lines. The values of keys that match `ignored` are dropped. */
function pairs(text, separator, ignored = /^$/) {
  return Object.fromEntries(
    lines(text).map((line) => {
      const at = line.indexOf(separator);
      const [key, value] = at === -1 ? [line, ""] : [line.slice(0, at), line.slice(at + separator.length)];
      return [key, ignored.test(key) ? "any" : value];
    }),
  );
}

/** Vivarium escapes control characters in paths, and Apache does not. This undoes the escaping. */
const withControlCharacters = (text) =>
  text.replace(/\\u([0-9a-f]{4})/g, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

/** Parses unindented heading lines, each followed by indented items. */
function blocks(text, nameOfHead, nameOfItem) {
  const result = {};
  let items = [];
  const all = withControlCharacters(text).split("\n");
  for (const [i, line] of all.entries()) {
    if (line.startsWith("\t")) items.push(nameOfItem(line.slice(1)));
    // An empty line either ends the output or is the path "", which can be watched.
    else if (line !== "" || all[i + 1]?.startsWith("\t")) {
      items = [];
      result[nameOfHead(line)] = items;
    }
  }
  for (const list of Object.values(result)) list.sort();
  return result;
}

const identity = (text) => text;

/**
 * Normalizes a zxid in hexadecimal. Text in any other format stays as it is.
 * @param {import("./normalize.mjs").Normalizer} normalizer
 */
const hexZxid = (text, normalizer) =>
  text.replace(/(?<=^0x)[1-9a-f][0-9a-f]{0,14}$/, (hex) => BigInt(normalizer.zxid(`0x${hex}`)).toString(16));

function srvr(text, normalizer) {
  const fields = pairs(text, ": ", /^(Zookeeper version|Latency min\/avg\/max|Received|Sent)$/);
  if (fields.Zxid) fields.Zxid = hexZxid(fields.Zxid, normalizer);
  return fields;
}

/** Parses sessions, their ephemeral nodes and connections. Expiry times and the grouping by them are dropped. */
function dump(text, normalizer) {
  const [sessions, ephemerals, connections] = text.split(/^ephemeral nodes dump:\n|^Connections dump:\n/m);
  const shape = lines(text).map((line) =>
    line
      .replace(/^\t.*/, "\t...")
      .replace(/^(0x)?[0-9a-f]+:$/, "0x:")
      .replace(/\d+ expire at .*/, maskExpiryTime)
      .replaceAll(/\(\d+\)/g, "(n)"),
  );
  return {
    sessions: sorted(hexIds(sessions, normalizer)),
    ephemerals: blocks(ephemerals.slice(ephemerals.indexOf("\n")), (head) => idOf(head, normalizer), identity),
    connections: sorted(hexIds(connections, normalizer)),
    shape: sorted(new Set(shape.filter((line) => line !== "0x:" && line !== "\t..."))),
  };
}

const maskExpiryTime = (line) =>
  /^\d+ expire at \w{3} \w{3} \d\d \d\d:\d\d:\d\d \w+ \d{4}:$/.test(line) ? "n expire at a time" : line;
/** @param {import("./normalize.mjs").Normalizer} normalizer */
const hexIds = (text, normalizer) => [...text.matchAll(/0x[0-9a-f]+/g)].map(([id]) => normalizer.session(BigInt(id)));
/** @param {import("./normalize.mjs").Normalizer} normalizer */
const idOf = (text, normalizer) => normalizer.session(BigInt(text.replace(":", "")));

/**
 * Parses one line per connection. The connection that sent `cons` has no session.
 * @param {import("./normalize.mjs").Normalizer} normalizer
 */
function cons(text, normalizer) {
  const result = lines(text).map((line) => {
    const fields = pairs(
      line
        .replace(/^ \/[^(]*\(/, "")
        .replace(/\)$/, "")
        .replaceAll(",", "\n"),
      "=",
      /^(queued|est|lresp|.*lat|recved|sent|lop)$/,
    );
    if (fields.sid) fields.sid = normalizer.session(BigInt(fields.sid));
    if (fields.lzxid) fields.lzxid = hexZxid(fields.lzxid, normalizer);
    return fields;
  });
  return result.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
}

/** Parses the `mntr` metrics that describe the server's state. Apache's roughly 200 internal metrics are ignored. */
function mntr(text) {
  const all = pairs(text, "\t");
  const names = [
    "server_state",
    "znode_count",
    "watch_count",
    "ephemerals_count",
    "num_alive_connections",
    "outstanding_requests",
    "local_sessions",
  ];
  return Object.fromEntries([...names, "global_sessions"].map((name) => [name, all[`zk_${name}`] ?? "missing"]));
}

/** @type {Record<string, (text: string, normalizer: import("./normalize.mjs").Normalizer) => any>} */
export const readers = {
  srvr,
  stat: (text, normalizer) => ({
    ...srvr(text.replace(/^ .*\n/gm, ""), normalizer),
    clients: lines(text).filter((line) => line.startsWith(" /")).length,
  }),
  wchs: identity,
  wchc: (text, normalizer) => blocks(text, (head) => idOf(head, normalizer), identity),
  wchp: (text, normalizer) => blocks(text, identity, (item) => idOf(item, normalizer)),
  dump,
  cons,
  mntr,
  conf: (text) => pairs(text, "=", /^(clientPort|data(Log)?Dir|data(Dir|Log)Size|electionPort|quorumPort|server\.\d)$/),
  dirs: (text) => pairs(text, ": ", /size$/),
  envi: (text) => Object.keys(pairs(text, "=")),
  ruok: identity,
  isro: identity,
  gtmk: identity,
  crst: identity,
  srst: identity,
};
