// `ottla completion SHELL` prints a script that completes commands, options and their choices. The
// script is generated from the definitions of the commands and never contacts a cluster, so names of topics
// and groups are not completed.
import { Argument, type Command, type Option } from "commander";
import { quotedWord } from "../../../base/shell-command.ts";
import { print } from "../output/print.ts";

const shells = ["bash", "zsh", "fish"] as const;
type Shell = (typeof shells)[number];

export function addCompletionCommand(program: Command): void {
  program
    .command("completion")
    .addArgument(new Argument("<shell>", "the shell that loads the script").choices(shells))
    .description("print a shell completion script")
    .action((shell: Shell) => print(completionScript(shell, program)));
}

/** What can follow the subcommands in `path`, for example " topic create". */
interface Position {
  readonly path: string;
  /** Subcommands, or choices of the first argument. */
  readonly words: readonly Word[];
  readonly options: readonly Word[];
  /** Options that take a value, by name. */
  readonly values: readonly { readonly names: readonly string[]; readonly value: Value }[];
}

interface Word {
  readonly name: string;
  readonly text: string;
}

/** The value of an option: one of some words, a file or folder, or something that the script cannot know. */
type Value = readonly string[] | "file" | "other";

export function completionScript(shell: Shell, program: Command): string {
  const positions = positionsOf(program, "");
  const scripts = { bash: bashScript, zsh: zshScript, fish: fishScript };
  return scripts[shell](positions);
}

function positionsOf(command: Command, path: string): Position[] {
  const subcommands = command.commands.map((one) => ({ name: one.name(), text: one.description() }));
  const choices = command.registeredArguments[0]?.argChoices ?? [];
  const shown = command.options.filter(({ hidden }) => !hidden);
  const help = { name: "--help", text: "show help" };
  return [
    {
      path,
      words: [...subcommands, ...choices.map((name) => ({ name, text: "" }))],
      options: [...shown.map((one) => ({ name: one.long ?? one.flags, text: one.description })), help],
      values: shown
        .filter(({ required, optional }) => required || optional)
        .map((one) => ({ names: namesOf(one), value: optionValue(one) })),
    },
    ...command.commands.flatMap((one) => positionsOf(one, `${path} ${one.name()}`)),
  ];
}

function namesOf({ long, short }: Option): string[] {
  return [long, short].filter((name) => typeof name === "string");
}

function optionValue({ argChoices, flags }: Option): Value {
  if (argChoices !== undefined) return argChoices;
  return /<(file|dir|folder|csv)>/.test(flags) ? "file" : "other";
}

function commandPaths(positions: readonly Position[]): string {
  const paths = positions.filter(({ path }) => path !== "");
  return paths.map(({ path }) => quotedWord(path)).join("|");
}

/** Branches of a `case "PATH:PREVIOUS WORD"` for the values of options. */
function valueBranches(positions: readonly Position[], commandsFor: (value: Value) => string): string {
  const patterns = positions.flatMap(({ path, values }) =>
    values.flatMap(({ names, value }) =>
      names.map((name) => ({ pattern: quotedWord(`${path}:${name}`), value })),
    ),
  );
  const groups = [...Map.groupBy(patterns, ({ value }) => String(value)).values()];
  return groups
    .map((group) => {
      const all = group.map(({ pattern }) => pattern).join("|");
      return `    ${all}) ${commandsFor(group[0]!.value)} ;;`;
    })
    .join("\n");
}

function bashScript(positions: readonly Position[]): string {
  const list = (words: readonly string[]): string => `(${words.map(quotedWord).join(" ")})`;
  const branches = positions.map(({ path, words, options }) => {
    const [names, flags] = [words, options].map((all) => list(all.map(({ name }) => name)));
    return `    ${quotedWord(path)}) words=${names} options=${flags} ;;`;
  });
  const commandsFor = (value: Value): string => {
    if (value === "other") return "return";
    if (value !== "file") return `words=${list(value)}`;
    return "compopt -o filenames 2>/dev/null; IFS=$'\\n' COMPREPLY=($(compgen -f -- \"$current\")); return";
  };
  return `# Completion for bash. To load it: source <(ottla completion bash)
_ottla() {
  local IFS at= index word current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD-1]}
  local -a words=() options=()
  COMPREPLY=()
  for ((index = 1; index < COMP_CWORD; index++)); do
    case "$at \${COMP_WORDS[index]}" in
      ${commandPaths(positions)}) at="$at \${COMP_WORDS[index]}" ;;
    esac
  done
  case "$at" in
${branches.join("\n")}
  esac
  if [[ $current == -* ]]; then words=("\${options[@]}"); fi
  case "$at:$previous" in
${valueBranches(positions, commandsFor)}
  esac
  for word in "\${words[@]}"; do
    if [[ $word == "$current"* ]]; then COMPREPLY+=("$word"); fi
  done
}
complete -F _ottla ottla`;
}

function zshScript(positions: readonly Position[]): string {
  const itemsOf = (words: readonly Word[]): string =>
    words.map(({ name, text }) => quotedWord(`${name.replaceAll(":", "\\:")}:${text}`)).join(" ");
  const branches = positions.map(
    ({ path, words, options }) =>
      `    ${quotedWord(path)}) items=(${itemsOf(words)}); options=(${itemsOf(options)}) ;;`,
  );
  const commandsFor = (value: Value): string => {
    if (value === "file") return "_files; return";
    return value === "other" ? "return" : `compadd -- ${value.map(quotedWord).join(" ")}; return`;
  };
  return `#compdef ottla
# Completion for zsh. To load it: source <(ottla completion zsh)
_ottla() {
  local at= index
  local -a items options
  for ((index = 2; index < CURRENT; index++)); do
    case "$at \${words[index]}" in
      ${commandPaths(positions)}) at="$at \${words[index]}" ;;
    esac
  done
  case "$at:\${words[CURRENT-1]}" in
${valueBranches(positions, commandsFor)}
  esac
  case "$at" in
${branches.join("\n")}
  esac
  if [[ \${words[CURRENT]} == -* ]]; then items=("\${options[@]}"); fi
  _describe ottla items
}
compdef _ottla ottla`;
}

function fishScript(positions: readonly Position[]): string {
  const lines = positions.flatMap(({ path, words, options, values }) => {
    const start = `complete -c ottla -n ${fishWord(`__ottla_at ${fishWord(path)}`)}`;
    const subcommands = words.map(
      ({ name, text }) => `${start} -a ${fishWord(name)}${text === "" ? "" : ` -d ${fishWord(text)}`}`,
    );
    const flags = options.map(({ name, text }) => {
      const value = values.find(({ names }) => names.includes(name))?.value;
      const argument = value === undefined ? "" : fishValue(value);
      return `${start} -l ${fishWord(name.replace(/^--/, ""))}${argument} -d ${fishWord(text)}`;
    });
    return [...subcommands, ...flags];
  });
  const paths = positions.filter(({ path }) => path !== "").map(({ path }) => fishWord(path));
  return `# Completion for fish. To load it: ottla completion fish | source
function __ottla_at
  set -l at ''
  for word in (commandline -opc)[2..-1]
    if contains -- "$at $word" ${paths.join(" ")}
      set at "$at $word"
    end
  end
  test "$at" = "$argv[1]"
end
complete -c ottla -f
${lines.join("\n")}`;
}

function fishValue(value: Value): string {
  if (value === "file") return " -r -F";
  return value === "other" ? " -x" : ` -x -a ${fishWord(value.join(" "))}`;
}

/** Quotes a word for fish: between single quotes only backslash and quote need an escape. */
function fishWord(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
