// The command line. Each family of commands has a folder; options/, output/ and launch/ are shared.
// This file loads and runs the requested command, prints any error to stderr, and sets the exit code: 0 for
// success, 1 if the cluster refused or failed, 2 for wrong usage or input.
import { Command, CommanderError, Help } from "commander";
import { messageOf } from "../../base/message-of.ts";
import { unrefHandshakes } from "../../base/real/tls/pending-handshakes.ts";
import { version } from "../../base/version.ts";
import { examples } from "./help/examples.ts";
import { endWithClosedOutput, endWithParent } from "./launch/end-signals.ts";
import { announceIfDestructive } from "./options/destructive.ts";
import { noteIfAdvice } from "./output/advice-note.ts";
import { visibleText } from "./output/visible.ts";
import { isUsageError } from "./usage-error.ts";

type AddCommand = (program: Command) => void;

/** In the order of `ottla help`. Each command is loaded only when it is needed. */
const commands: Readonly<Record<string, () => Promise<AddCommand>>> = {
  dev: async () => (await import("./launch/dev.ts")).addDevCommand,
  start: async () => (await import("./node/start.ts")).addStartCommand,
  container: async () => (await import("./node/start.ts")).addContainerCommand,
  demo: async () => (await import("./demo/command.ts")).addDemoCommand,
  bench: async () => (await import("./bench/bench.ts")).addBenchCommand,
  topic: async () => (await import("./topics/topic.ts")).addTopicCommands,
  config: async () => (await import("./topics/config.ts")).addConfigCommands,
  produce: async () => (await import("./records/produce.ts")).addProduceCommand,
  consume: async () => (await import("./records/consume.ts")).addConsumeCommand,
  schemas: async () => (await import("./schemas/schemas.ts")).addSchemasCommands,
  group: async () => (await import("./groups/group.ts")).addGroupCommands,
  transactions: async () => (await import("./transactions/transactions.ts")).addTransactionCommands,
  streams: async () => (await import("./streams/streams.ts")).addStreamsCommands,
  connect: async () => (await import("./connect/connect.ts")).addConnectCommands,
  mirror: async () => (await import("./mirror/mirror.ts")).addMirrorCommands,
  backup: async () => (await import("./backup/backup.ts")).addBackupCommands,
  cluster: async () => (await import("./cluster/cluster.ts")).addClusterCommands,
  broker: async () => (await import("./cluster/broker.ts")).addBrokerCommands,
  log: async () => (await import("./node/log.ts")).addLogCommands,
  user: async () => (await import("./security/user.ts")).addUserCommands,
  acl: async () => (await import("./security/acl.ts")).addAclCommands,
  quota: async () => (await import("./security/quota.ts")).addQuotaCommands,
  security: async () => (await import("./security/security.ts")).addSecurityCommands,
  whoami: async () => (await import("./security/whoami.ts")).addWhoamiCommand,
  profile: async () => (await import("./profiles/profile.ts")).addProfileCommands,
  console: async () => (await import("./console/command.ts")).addConsoleCommand,
  watch: async () => (await import("./watch/command.ts")).addWatchCommand,
  failover: async () => (await import("./failover/command.ts")).addFailoverCommand,
  chaos: async () => (await import("./launch/chaos.ts")).addChaosCommands,
  kafkajs: async () => (await import("./kafkajs/command.ts")).addKafkajsCommands,
  completion: async () => (await import("./help/completion.ts")).addCompletionCommand,
};

/** The commands with these names; all commands if none of the names is one. Each is loaded on its own. */
export async function commandTree(names: readonly string[] = []): Promise<Command> {
  const program = new Command("ottla")
    .description("Kafka for TypeScript: brokers on Raft, a typed client, Streams and Connect, without a JVM.")
    .version(version, "-V, --version", "show the version")
    .helpOption("-h, --help", "show help")
    .helpCommand("help [command]", "show help for a command")
    .configureHelp({ formatItem: helpItem, minWidthToWrap: 10 })
    .showHelpAfterError("(ottla help lists the commands)")
    .configureOutput({
      writeErr: (text) => void process.stderr.write(visibleText(text)),
      // The value of an unknown option may be a secret, as in --password=...
      outputError: (text, write) => write(text.replace(/^(error: unknown option '[^=]*)=.*'/s, "$1'")),
    })
    .exitOverride();
  const named = names.filter((name) => Object.hasOwn(commands, name));
  for (const name of named.length > 0 ? named : Object.keys(commands)) {
    const add = await commands[name]!();
    add(program);
  }
  for (const command of program.commands) {
    command.exitOverride();
    complete(command, command.name());
  }
  return program;
}

/** Adds what tables define for a command and its subcommands. */
function complete(command: Command, name: string): void {
  announceIfDestructive(command, name);
  const lines = examples[name];
  if (lines !== undefined) command.addHelpText("after", `\nExamples:\n  ${lines.join("\n  ")}`);
  for (const one of command.commands) complete(one, `${name} ${one.name()}`);
}

/** If fewer columns remain, a description is printed below its option instead of beside it. */
const besideWidthMin = 30;

/** An option, argument or command with its description, wrapped to the width of the terminal. */
function helpItem(term: string, termWidth: number, description: string, help: Help): string {
  const width = help.helpWidth ?? 80;
  if (description === "" || width - termWidth - 4 >= besideWidthMin) {
    return Help.prototype.formatItem.call(help, term, termWidth, description, help);
  }
  const lines = help.boxWrap(description, width - 6).split("\n");
  return [`  ${term}`, ...lines.map((line) => `      ${line}`)].join("\n");
}

export async function main(args: readonly string[]): Promise<void> {
  endWithClosedOutput();
  // A broker that a parent process started notices the end of its parent by their IPC channel.
  if (process.env.OTTLA_CHILD !== "1") endWithParent();
  // Only the named command is loaded, so that a broker starts fast. `completion` describes all of them.
  const program = await commandTree(args[0] === "completion" ? [] : args.slice(0, 1));
  try {
    if (args.length === 0) program.help({ error: true });
    await program.parseAsync([...args], { from: "user" });
  } catch (error) {
    process.exitCode = exitCodeOf(error);
    if (error instanceof CommanderError && /^--(profile|bootstrap)/.test(args[0] ?? ""))
      process.stderr.write("options follow the command, as in `ottla topic list --profile NAME`\n");
    if (error instanceof CommanderError) return;
    process.stderr.write(`ottla: ${visibleText(messageOf(error))}\n`);
    noteIfAdvice(messageOf(error));
    if (process.env.OTTLA_STACK && error instanceof Error)
      process.stderr.write(`${visibleText(error.stack ?? "")}\n`);
  } finally {
    unrefHandshakes();
  }
}

function exitCodeOf(error: unknown): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
  if (isUsageError(error)) return 2;
  // Errors of the configuration and of unreadable data folders have an exit code of their own.
  if (typeof error === "object" && error !== null && "exitCode" in error && error.exitCode === 2) return 2;
  return 1;
}
