const CONSOLE =
  "The web console is part of vivarium ensemble, which starts local servers, and of vivarium gateway HOSTS, for running ones.";
const SHELL = "For an interactive client, run: vivarium shell HOSTS";

/** Words that users try as commands, with what they are looking for. */
const GUESSES: readonly (readonly [names: readonly string[], advice: string])[] = [
  [["console", "ui", "web", "gui", "dashboard"], CONSOLE],
  [["cli", "client", "connect", "repl", "zkcli", "zkcli.sh"], SHELL],
  [["serve", "run", "standalone", "start-foreground"], "To run a server, run: vivarium server"],
  [["cluster"], "To run several servers on this machine, run: vivarium ensemble"],
  [["rest", "api", "http"], "For the REST API, run: vivarium gateway HOSTS"],
  [["health", "ruok", "srvr", "mntr"], "To check servers, run: vivarium doctor HOSTS"],
  [["benchmark"], "To measure servers, run: vivarium bench HOSTS"],
];

/** Returns where to find what the user wants from `vivarium NAME`, which is not a command. Undefined if that is unknown. */
export async function adviceForGuess(name: string): Promise<string | undefined> {
  const guess = GUESSES.find(([names]) => names.includes(name.toLowerCase()));
  if (guess !== undefined) return guess[1];
  const { commands } = await import("./shell/index.ts");
  const isShellCommand = commands.some((command) => command.name === name || command.aliases?.includes(name));
  // The arguments are not repeated, because those of `addauth` are a password.
  return isShellCommand ? `It is a command of the shell. Run: vivarium shell ${name} ...` : undefined;
}
