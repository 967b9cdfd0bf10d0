// Generates zkCli command lines with empty, missing, extra, repeated, quoted and malformed arguments. The lines use
// none of the options that only Vivarium has, such as `create -p`.

const VALUES = {
  path: ["/a", "/a", "/a/b", "/a/b/c", "/a/new", "/new", "/q", "/locked", "/locked/b", "/hidden", "/", "/zookeeper"],
  data: [
    "x",
    "two words",
    '{"a":"b"}',
    "MTIz",
    "QQ",
    "QQ==",
    "QQ=",
    "Q",
    "!!",
    "a-_b",
    "",
    "é",
    "a\u00a0b",
    "a\u2028b",
  ],
  acl: [
    "world:anyone:cdrwa",
    "world:anyone:r",
    "world:anyone:ca",
    "world:anyone:ra,ip:127.0.0.1:w",
    "digest:u:h:r",
    "auth::r",
    "world:anyone:",
    "world:anyone:rx",
    "world:anyone",
    "world:anyone:r,",
    "none:x:r",
  ],
  number: ["0", "0", "1", "3", "-1", "+0", "1.5", "0x0", "4294967296"],
  ttl: ["600000", "600000", "0", "-1", "soon"],
  mode: ["PERSISTENT", "persistent_recursive"],
};
const MALFORMED_PATHS = [
  "",
  "/a/",
  "/a/b/",
  "//a",
  "//",
  "/a//b",
  "a",
  "a/b",
  ".",
  "..",
  "-",
  "/a/.",
  "/a/b/..",
  "/a/../q",
  " /a",
  "/a ",
  "/a\u00a0b",
  "/a\u2028b",
  "/a\u0001",
  "/a/😀",
];
const STRAY_WORDS = ["", "x", "/q", "/a/b/c", "0", "3", "-5", "-", "--", "-z", "--s", "true", "on", "version=3"];

/**
 * Each command's weight, name, arguments and options. A word that is a key of `VALUES` stands for one of them.
 * @type {[number, string, string[], string[]][]}
 */
const COMMANDS = [
  [8, "create", ["path", "data"], ["-s", "-e", "-c", "-t ttl", "-se"]],
  [4, "create", ["path", "data", "acl"], ["-s"]],
  [8, "set", ["path", "data"], ["-s", "-b", "-v number", "-v0"]],
  [6, "delete", ["path"], ["-v number"]],
  [8, "deleteall", ["path"], ["-b number"]],
  [8, "setAcl", ["path", "acl"], ["-s", "-R", "-R", "-v number"]],
  [4, "setquota", ["path"], ["-n number", "-b number", "-N number", "-B number"]],
  [3, "delquota", ["path"], ["-n", "-b", "-N", "-B"]],
  [1, "listquota", ["path"], []],
  [1, "get", ["path"], ["-s", "-w", "-b", "-x"]],
  [1, "ls", ["path"], ["-s", "-w", "-R"]],
  [1, "stat", ["path"], ["-w"]],
  [1, "getAcl", ["path"], ["-s"]],
  [1, "getAllChildrenNumber", ["path"], []],
  [1, "getEphemerals", ["path"], []],
  [1, "sync", ["path"], []],
  [1, "addWatch", ["path"], ["-m mode"]],
  [1, "removewatches", ["path"], ["-c", "-d", "-a"]],
  [0.3, "config", [], ["-s", "-w"]],
  [0.3, "whoami", [], []],
  [0.3, "version", [], []],
];

/**
 * @param {import("../differential/random.mjs").SeededRandom} random
 * @returns {{words: string[], input: string | undefined, chroot: string}} `input` is the line for standard input. Without
 *   it, the words are passed as arguments.
 */
export function randomLine(random) {
  const [name, args, options] = random.weighted(COMMANDS.map(([weight, ...command]) => [weight, command]));
  const fill = (word) =>
    random.pick(word === "path" && random.chance(0.25) ? MALFORMED_PATHS : (VALUES[word] ?? [word]));
  const groups = args.map((word) => [fill(word)]);
  const optionCount = options.length === 0 ? 0 : random.pick([0, 0, 1, 1, 1, 2]);
  for (let count = 0; count < optionCount; count++) {
    groups.splice(random.int(0, groups.length), 0, random.pick(options).split(" ").map(fill));
  }
  const rest = groups.flat();
  const anywhere = () => random.int(0, rest.length - 1);
  if (random.chance(0.08)) rest.splice(anywhere(), 1);
  if (random.chance(0.15)) rest.push(random.pick(STRAY_WORDS));
  if (random.chance(0.08)) rest.splice(anywhere(), random.int(0, 1), random.pick(STRAY_WORDS));
  if (random.chance(0.05) && rest.length > 0) rest.push(random.pick(rest));
  const input = random.chance(0.5)
    ? [name, ...rest.map((word) => quote(random, word))].join(random.pick([" ", "  ", "\t"]))
    : undefined;
  return { words: [name, ...rest], input, chroot: random.chance(0.05) ? "/a" : "" };
}

function quote(random, word) {
  return random.weighted([
    [70, word],
    [14, `'${word}'`],
    [14, `"${word}"`],
    [1, `"${word}`],
    [1, `'${word}'/b`],
  ]);
}
