// The ways in which `vivarium shell` may differ from zkCli. Each title is a row in docs/reference/compatibility.md.

/** Whether the shell refused the line with this message, and changed nothing. */
const refused = (own, message) => !own.succeeded && own.changes.length === 0 && message.test(own.message);

/** `createsElsewhere` marks the one case in which both shells create a node, but not the same one. */
export const knownDifferences = [
  { title: "An unterminated quote", matches: ({ own }) => refused(own, /^Unterminated quote/) },
  { title: "U+0085, U+2028 or U+2029 in quotes", matches: ({ own }) => refused(own, /Unicode line separator/) },
  { title: "A malformed ACL entry", matches: ({ own }) => refused(own, /is not an ACL entry/) },
  { title: "`whoami` with an option", matches: ({ own }) => refused(own, /^whoami: unknown option/) },
  { title: "`addWatch` with a repeated `-m`", matches: ({ own }) => refused(own, /^addWatch: .* more than once/) },
  {
    title: "`addWatch` with text directly after a closing quote",
    matches: ({ name, own }) => name === "addWatch" && refused(own, /^Quotes must enclose/),
  },
  {
    title: "An invalid option value",
    matches: ({ own }) => refused(own, /is not an integer|exceeds the maximum|^Invalid value/),
  },
  {
    title: "`delete /a 3`, `set /a x 3`",
    matches: ({ name, own }) => /^(delete|set)$/.test(name) && refused(own, /version No is not valid/),
  },
  { title: "`deleteall /`", matches: ({ own }) => refused(own, /--no-preserve-root/) },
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
    title: "`create -s /` in a chroot",
    createsElsewhere: true,
    matches: ({ chroot, apache, own }) =>
      chroot !== "" && /Created \d{10}/.test(apache.message) && /Created \/\d{10}/.test(own.message),
  },
];
