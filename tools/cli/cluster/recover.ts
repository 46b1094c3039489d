// `ottla cluster recover`: rebuilds the controller quorum from the directories of one stopped node.
import { createInterface } from "node:readline/promises";
import { type Command, Option } from "commander";
import type { RecoveryPlan, Survivor } from "../../../services/recovery/recovery-plan.ts";
import type { StoredMetadata } from "../../../services/recovery/stored-metadata.ts";
import { wholeNumber } from "../options/options.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { print } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { lossLines, nextStepLines, rejoinLines, survivorLines } from "./recovery-text.ts";

interface RecoverOptions {
  lost?: number[];
  rejoin?: boolean;
  dryRun?: boolean;
  yes?: boolean;
  force?: boolean;
}

const probeTimeoutMs = 2_000;

export function addRecoverCommand(cluster: Command): void {
  const ids = (text: string, before: number[] = []): number[] => [
    ...before,
    ...text.split(",").map(wholeNumber(0)),
  ];
  const rejoin = "let a former voter join the recovered cluster with its partitions";
  cluster
    .command("recover")
    .description("rebuild the controller quorum from a stopped node, after most voters were lost for good")
    .argument("<directories...>", "folders of the node's log.dirs and metadata.log.dir")
    .option("--lost <ids>", "the nodes whose data is gone (default: all other voters)", ids)
    .addOption(new Option("--rejoin", rejoin).conflicts(["lost", "force"]))
    .option("--dry-run", "only show what may be lost")
    .option("--yes", "do not ask for confirmation")
    .option("--force", "recover even if a quorum seems to exist elsewhere")
    .action(async (paths: string[], options: RecoverOptions) => {
      const { openStoppedMetadata } = await import("../../../services/log-tools/stopped-node.ts");
      const stored = await openStoppedMetadata(paths);
      await run(stored, options).finally(() => stored.close());
    });
}

async function run(stored: StoredMetadata, options: RecoverOptions): Promise<void> {
  const { survivor } = stored;
  const { nodeId, directoryId, voters } = survivor;
  print(survivorLines(survivor).join("\n"));
  if (voters.length === 1 && voters[0]!.directoryId === directoryId && survivor.formerVoter === null)
    return print(`\nNode ${nodeId} is the only voter, so there is nothing to recover. Start it.`);
  if (options.rejoin) return await rejoin(stored, options);
  const { planRecovery } = await import("../../../services/recovery/recovery-plan.ts");
  const plan = planRecovery(survivor, options.lost);
  print(lossLines(survivor, plan).join("\n"));
  if (options.dryRun) return;
  if (!options.force) await checkQuorumIsLost(survivor, plan);
  await confirm(options);
  const copy = await stored.recover(plan);
  print(`\nNode ${nodeId} is now the only voter. Its old metadata is in ${copy}`);
  print(nextStepLines(survivor, plan).join("\n"));
}

async function rejoin(stored: StoredMetadata, options: RecoverOptions): Promise<void> {
  if (stored.survivor.formerVoter !== "rejoins") {
    print(rejoinLines.join("\n"));
    if (options.dryRun) return;
    await confirm(options);
    print(`\nIts old metadata is in ${await stored.rejoin()}`);
  }
  print(
    `Start the node. \`${ottlaCommand("cluster status")}\` shows whether it needs to be added as a voter.`,
  );
}

/** A recovered node shuts down the voters that it meets, so a mistake here would stop a working cluster. */
async function checkQuorumIsLost({ voters, formerVoter }: Survivor, plan: RecoveryPlan): Promise<void> {
  if (formerVoter !== null) {
    throw new ClusterFailure(
      "this node is marked as a former voter of a quorum that was rebuilt on another node. Join that one " +
        "with --rejoin or, if it is lost too, add --force",
    );
  }
  const { network } = (await import("../../../base/real/client-env.ts")).realClientEnv();
  const probes = voters
    .filter(({ id }) => id !== plan.voter.id)
    .map(async ({ id, host, port }) => {
      const socket = await network.connect({ host, port, timeoutMs: probeTimeoutMs }).catch(() => null);
      socket?.destroy();
      return socket === null ? [] : [`node ${id} at ${host}:${port}`];
    });
  const running = (await Promise.all(probes)).flat();
  if (running.length === 0) return;
  throw new ClusterFailure(
    `nothing was changed, because other voters are running: ${running.join(", ")}. If a majority still ` +
      "has its data, no recovery is needed; otherwise stop them first. If something else listens there, " +
      "add --force",
  );
}

async function confirm({ yes }: RecoverOptions): Promise<void> {
  if (yes) return;
  if (!process.stdin.isTTY) throw new UsageError("nothing was changed; to confirm, add --yes");
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question('\nType "yes" to continue: ').catch(() => "");
  terminal.close();
  if (answer.trim() !== "yes") throw new ClusterFailure("nothing was changed");
}
