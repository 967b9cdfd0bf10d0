import type { Command } from "commander";
import { commandPath } from "../command-line.ts";

/** Generates the completion script for bash, zsh or fish from the commander definitions. */
export function completionScript(root: Command, shell: string): string {
  const commands = completionsOf(root);
  if (shell === "fish") return fishScript(commands);
  return `${shell === "zsh" ? "autoload -U +X bashcompinit && bashcompinit\n" : ""}${bashScript(commands)}`;
}

/** The completions of one command. */
interface Completions {
  /** For example "vivarium log dump". */
  readonly path: string;
  /** Subcommands and the fixed choices of positional arguments. */
  readonly names: readonly string[];
  /** Includes the options inherited from parent commands. An option without choices completes file names. */
  readonly options: readonly { flag: string; takesValue: boolean; choices: readonly string[] }[];
}

function completionsOf(command: Command): Completions[] {
  const help = command.createHelp();
  const options = [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
  return [
    {
      path: commandPath(command).join(" "),
      names: [
        ...command.commands.map((subcommand) => subcommand.name()),
        ...command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices),
      ],
      options: options.map(({ long = "", required, argChoices = [] }) => ({
        flag: long,
        takesValue: required,
        choices: argChoices,
      })),
    },
    ...command.commands.flatMap(completionsOf),
  ];
}

function bashScript(commands: readonly Completions[]): string {
  const cases = commands.map(({ path, names, options }) => {
    const values = options
      .filter(({ takesValue }) => takesValue)
      .map(({ flag, choices }) => `        ${flag}) candidates="${choices.join(" ")}" ;;\n`);
    return `    "${path}")
      flags="${options.map(({ flag }) => flag).join(" ")}"
      case "$previous" in
${values.join("")}        *) candidates="${names.join(" ")}" ;;
      esac ;;`;
  });
  return `_vivarium() {
  local current="\${COMP_WORDS[COMP_CWORD]}" previous="\${COMP_WORDS[COMP_CWORD-1]}"
  local name=vivarium candidates= flags= i
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$name \${COMP_WORDS[i]}" in
      ${commands.map(({ path }) => `"${path}"`).join("|")}) name="$name \${COMP_WORDS[i]}" ;;
    esac
  done
  case "$name" in
${cases.join("\n")}
  esac
  case "$current" in -*) candidates="$flags" ;; esac
  COMPREPLY=($(compgen -W "$candidates" -- "$current"))
}
complete -o default -F _vivarium vivarium
`;
}

function fishScript(commands: readonly Completions[]): string {
  const lines = commands.flatMap(({ path, names, options }) => {
    const complete = `complete -c vivarium -n '__vivarium_is ${path}'`;
    return [
      ...(names.length === 0 ? [] : [`${complete} -a '${names.join(" ")}'`]),
      ...options.map(({ flag, takesValue, choices }) => {
        const value = choices.length > 0 ? ` -x -a '${choices.join(" ")}'` : " -r";
        return `${complete} -l ${flag.slice("--".length)}${takesValue ? value : ""}`;
      }),
    ];
  });
  return `function __vivarium_is
  set -l name vivarium
  for token in (commandline -opc)[2..-1]
    if contains -- "$name $token" ${commands.map(({ path }) => `'${path}'`).join(" ")}
      set name "$name $token"
    end
  end
  test "$name" = "$argv"
end
${lines.join("\n")}
`;
}
