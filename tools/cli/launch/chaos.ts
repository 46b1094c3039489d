// `ottla chaos` kills, pauses, slows down and starts the brokers of a running `ottla dev`.
import type { Command } from "commander";
import { fullSpeed, type Slowness, syncDelay } from "../../../services/faults/slowness.ts";
import { wholeNumber } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { signalBroker, startBroker } from "./cluster-folder.ts";
import { slowBroker } from "./slow-requests.ts";

interface ChaosOptions {
  data: string;
  json?: boolean;
}

const verbs = [
  { name: "kill", signal: "SIGKILL", text: "kill -9 a broker", done: "killed" },
  { name: "pause", signal: "SIGSTOP", text: "freeze a broker; its connections stay open", done: "paused" },
  { name: "resume", signal: "SIGCONT", text: "resume a paused broker", done: "resumed" },
] as const;

export function addChaosCommands(program: Command): void {
  const chaos = program
    .command("chaos")
    .description("kill, pause, slow down and restart `ottla dev` brokers");
  for (const verb of verbs) {
    addTarget(chaos.command(verb.name).description(verb.text)).action((id: number, options: ChaosOptions) => {
      const { pid } = signalBroker(options.data, id, verb.signal);
      printResult(options, { broker: id, pid, done: verb.done });
    });
  }
  addTarget(chaos.command("start").description("restart a stopped broker with its existing data")).action(
    start,
  );
  addTarget(chaos.command("slow"))
    .description("let a broker run only 5% of the time, as under CPU steal")
    .action((id: number, options: ChaosOptions) => slow(id, options, { isSlow: true }, "slowed down"));
  addTarget(chaos.command("slow-disk"))
    .description("make each sync of a broker's disk take longer")
    .option(
      "--sync-delay-ms <ms>",
      "time added to each sync",
      wholeNumber(1, syncDelay.maxMs),
      syncDelay.defaultMs,
    )
    .action((id: number, { syncDelayMs, ...options }: ChaosOptions & { syncDelayMs: number }) =>
      slow(id, options, { syncDelayMs }, "has a slow disk"),
    );
  addTarget(chaos.command("restore-speed"))
    .description("undo `slow` and `slow-disk`")
    .action((id: number, options: ChaosOptions) => slow(id, options, fullSpeed, "restored to full speed"));
}

async function slow(
  id: number,
  options: ChaosOptions,
  change: Partial<Slowness>,
  done: string,
): Promise<void> {
  const { pid } = await slowBroker(options.data, id, change);
  printResult(options, { broker: id, pid, done });
}

function addTarget(command: Command): Command {
  return command
    .argument("<id>", "the broker's id", wholeNumber(1))
    .requiredOption("--data <dir>", "the cluster's folder, as given to `ottla dev`")
    .option("--json", "print JSON instead of a line");
}

async function start(id: number, options: ChaosOptions): Promise<void> {
  const { pid } = await startBroker(options.data, id, (reason) => {
    progress(`waiting for broker ${id} to become ready: ${reason}`);
    progress("it needs a majority of the brokers; if others are down, start them in another terminal");
  });
  printResult(options, { broker: id, pid, done: "started" });
}

function printResult(options: ChaosOptions, result: { broker: number; pid: number; done: string }): void {
  if (options.json) printJson(result);
  else print(`broker ${result.broker} (pid ${result.pid}) ${result.done}`);
}
