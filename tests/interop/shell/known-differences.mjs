// The ways in which `vivarium shell` may differ from zkCli. Each title is a row in docs/reference/compatibility.md.

/** Whether the shell refused the line with this message, and changed nothing. */
const refused = (own, message) => !own.succeeded && own.changes.length === 0 && message.test(own.message);

const hasNoEffect = (own) => own.changes.length === 0 && own.succeeded !== true;

const SESSION_COMMAND = /^(connect|close|addauth)$/;
const REJECTED_LINE = /Unterminated quote|unknown option/;
const ENDS_SCRIPT = /The script ends at this line/;

/**
 * `changesOtherNodes` marks the cases in which Vivarium's shell changes a node that zkCli does not. `endsScript` marks
 * those in which only Vivarium's shell exits.
 */
export const knownDifferences = [
  { title: "An unterminated quote", matches: ({ own }) => refused(own, /^Unterminated quote/) },
  { title: "U+0085, U+2028 or U+2029 in quotes", matches: ({ own }) => refused(own, /Unicode line separator/) },
  { title: "A malformed ACL entry", matches: ({ own }) => refused(own, /is not an ACL entry/) },
  {
    title: "`setquota` with several limits",
    changesOtherNodes: true,
    matches: ({ name, apache }) =>
      name === "setquota" && /an option from this group has already been/.test(apache.message),
  },
  {
    title: "`whoami` or `history` with an option",
    matches: ({ own }) => refused(own, /^(whoami|history): unknown option/),
  },
  { title: "`addWatch` with a repeated `-m`", matches: ({ own }) => refused(own, /^addWatch: .* more than once/) },
  {
    title: "`addWatch` with text directly after a closing quote",
    matches: ({ name, own }) => name === "addWatch" && refused(own, /^Quotes must enclose/),
  },
  {
    title: "An invalid option value",
    matches: ({ own }) => refused(own, /is not an integer|exceeds the maximum|^Invalid (value|version)/),
  },
  {
    title: "`delete /a 3`, `set /a x 3`",
    matches: ({ name, own }) => /^(delete|set)$/.test(name) && refused(own, /version No is not valid/),
  },
  { title: "`deleteall /`", matches: ({ own }) => refused(own, /delete every node.*--no-preserve-root/) },
  { title: "`setAcl -R /`", matches: ({ own }) => refused(own, /ACL of every node.*--no-preserve-root/) },
  {
    title: "`deleteall -b` with a znode that cannot be deleted",
    matches: ({ name, words, own }) =>
      name === "deleteall" && words.includes("-b") && refused(own, /Insufficient permission|BADARGUMENTS/),
  },
  {
    title: "`deleteall`, `setAcl -R` or a quota command fails",
    matches: ({ apache, own }) =>
      apache.succeeded &&
      !own.succeeded &&
      own.changes.length === apache.changes.length &&
      /Failed to delete|KeeperErrorCode|NumberFormatException|quota must be/.test(apache.message),
  },
  {
    title: "A malformed path in `listquota`, `delquota` or `getEphemerals`",
    matches: ({ name, own }) => /^(listquota|delquota|getEphemerals)$/.test(name) && refused(own, /^Invalid path/),
  },
  {
    title: "`ls` or `sync` without a path",
    matches: ({ apache, own }) => own.succeeded && /ls \[-s\]|sync path/.test(apache.message),
  },
  {
    title: "An argument after the path of `get`, `ls` or `stat`",
    matches: ({ name, apache }) => /^(get|ls|stat)$/.test(name) && /has been deprecated/.test(apache.message),
  },
  {
    title: "`connect` with an invalid address",
    matches: ({ name, apache, own }) => name === "connect" && apache.endsScript && own.message !== "",
  },
  {
    title: "`addauth` fails",
    matches: ({ name, apache, own }) => name === "addauth" && apache.succeeded !== false && own.message !== "",
  },
  {
    title: "A command without a session",
    matches: ({ apache, own }) => /Not connected|AuthFailed|ConnectionLoss/.test(apache.message) && hasNoEffect(own),
  },
  {
    title: "A rejected `connect`, `close` or `addauth` line",
    matches: ({ name, own, earlier }) =>
      (SESSION_COMMAND.test(name) && refused(own, REJECTED_LINE)) ||
      (refused(own, /Not connected/) &&
        earlier.some((line) => SESSION_COMMAND.test(line.name) && REJECTED_LINE.test(line.message))),
  },
  {
    title: "A rejected `quit`, `redo`, `addWatch` or `set -b` line, or an invalid znode version after `-v`",
    endsScript: true,
    matches: ({ line, name, words, own }) =>
      ENDS_SCRIPT.test(own.message) &&
      ([name, line.words[0]].some((name) => /^(quit|exit|redo|addWatch)$/.test(name)) ||
        (/^(set|setAcl|delete)$/.test(name) && words.some((word) => /^-[vb]/.test(word)))),
  },
  {
    title: "The exit code after `redo` or `quit`, a comment or a blank line",
    matches: ({ line, isOnlyExitCode }) =>
      isOnlyExitCode && /^\W*(redo|quit|exit)|^\s*(#|$)/.test(line.input ?? line.words[0]),
  },
  {
    title: "`reconfig` with an unexpected argument",
    matches: ({ own }) => refused(own, /reconfig: use exactly one/),
  },
  {
    title: "`reconfig -file` with an ambiguous entry",
    matches: ({ own }) => refused(own, /Invalid membership .*(the key '?server\.(02|\d\s)|;": )/),
  },
  {
    title: "`create -s /` in a chroot",
    changesOtherNodes: true,
    matches: ({ apache, own }) =>
      /Created \d{10}/.test(apache.message) && /Created \/\d{10}|Node does not exist: \/\n/.test(own.message),
  },
];
