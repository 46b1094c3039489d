// A member of the measured application's group, in this process or in one that can be killed.
import { fork } from "node:child_process";
import { Consumer } from "../../../client/index.ts";
import { pollUntil } from "../../operations/canary/failover.ts";
import type { CommandConnection, ConnectionFlags } from "../options/connection.ts";
import { ClusterFailure } from "../usage-error.ts";

export function groupMember(connection: CommandConnection, topic: string): Consumer {
  return new Consumer({ ...connection, groupId: topic, offsetReset: "earliest" });
}

/** Runs until the consumer is closed. */
export async function consumeNumbers(
  consumer: Consumer,
  topic: string,
  onNumber: (number: number) => unknown,
): Promise<void> {
  await consumer.subscribe([topic]);
  for await (const { value } of consumer) await onNumber(Number(Buffer.from(value ?? []).toString()));
}

export interface MemberOrder {
  /** Not the connection itself, which can hold functions. */
  readonly flags: ConnectionFlags;
  readonly topic: string;
}

export interface MemberProcess extends AsyncDisposable {
  readonly pid: number;
  /** Resolves when it has consumed a record. */
  joined(signal: AbortSignal): Promise<void>;
  /** `kill -9`. Disposing of a member that still runs lets it leave the group instead. */
  kill(): void;
}

const joinMs = 120_000;

export function startMember(order: MemberOrder, onNumber: (number: number) => void): MemberProcess {
  const main = new URL(`./member-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url);
  // Ctrl-C must not reach it. It ends when its channel closes.
  const child = fork(main, { stdio: ["ignore", "ignore", "inherit", "ipc"], detached: true, execArgv: [] });
  let hasConsumed = false;
  let end: string | null = null;
  const ended = new Promise<unknown>((resolve) => {
    child.once("exit", (code, signal) => resolve((end = signal ?? `exit code ${code}`)));
    child.on("error", ({ message }) => resolve((end = message)));
  });
  child.on("message", (number: number) => {
    hasConsumed = true;
    onNumber(number);
  });
  child.send(order);
  return {
    pid: child.pid ?? 0,
    async joined(signal) {
      await pollUntil(
        "a second consumer has joined",
        joinMs,
        async () => hasConsumed || end !== null,
        signal,
      );
      if (end !== null) throw new ClusterFailure(`the consumer ended before it was killed: ${end}`);
    },
    kill: () => void child.kill("SIGKILL"),
    async [Symbol.asyncDispose]() {
      if (child.connected) child.disconnect();
      await ended;
    },
  };
}
