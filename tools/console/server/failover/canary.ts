// The canary's switch, which all viewers share. It writes only while a page renews its lease.

import { pause } from "../../../../base/real/pause.ts";
import { withSchemeOf } from "../../../../client/core.ts";
import type { Admin } from "../../../../client/index.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import { isOtherCluster, otherCluster } from "../cluster/dev-identity.ts";
import { peek } from "../cluster/peek.ts";
import type { ConsoleContext } from "../context.ts";
import type { CanaryWriter } from "../options.ts";
import { type Problem, ProblemError, problemOf } from "../problem.ts";
import { Waits } from "./waits.ts";

export interface CanaryStatus {
  readonly isOn: boolean;
  readonly isWriting: boolean;
  /** When the record that is waiting now was first sent. */
  readonly sentMs: number | null;
  /** Why it cannot write. If it is denied, it has switched itself off. */
  readonly problem: Problem | null;
}

const leaseMs = 4_000;
const warmUpMs = 3_000;

export class Canary {
  readonly waits = new Waits();
  readonly #context: ConsoleContext;
  #admin: Admin | undefined;
  #isOn: boolean;
  #writer: CanaryWriter | null = null;
  #lease: NodeJS.Timeout | undefined;
  #problem: Problem | null = null;

  constructor(context: ConsoleContext) {
    this.#context = context;
    this.#isOn = context.options.dev !== null && !context.options.isReadOnly;
    context.onClose(() => this.#stop());
  }

  get status(): CanaryStatus {
    const { sentMs } = this.waits;
    return { isOn: this.#isOn, isWriting: this.#writer !== null, sentMs, problem: this.#problem };
  }

  async setEnabled(isOn: boolean): Promise<void> {
    this.#isOn = isOn;
    this.#problem = null;
    if (isOn) await this.renew();
    else void this.#stop();
  }

  async renew(): Promise<void> {
    if (this.#writer !== null) {
      const { data } = await peek(this.#context.shared(ClusterState).brokers);
      if (isOtherCluster(this.#context, data?.clusterId ?? null)) void this.#stop();
    }
    const bootstrap = this.#isOn && this.#writer === null ? await this.#addresses() : null;
    if (!this.#isOn || this.#context.closing.aborted) return;
    if (bootstrap !== null) this.#writer ??= this.#start(bootstrap);
    clearTimeout(this.#lease);
    this.#lease = setTimeout(() => void this.#stop(), leaseMs);
  }

  /** If it is on but idle, starts it and waits briefly for its first write, so that it sees what follows. */
  async warmUp(): Promise<void> {
    const isIdle = this.#isOn && this.#writer === null;
    const startMs = Date.now();
    const hasWritten = (): boolean => this.waits.within(startMs, Date.now()).length > 0;
    const renew = (): void => void this.renew().catch(this.#context.options.onBug);
    renew();
    if (!isIdle) return;
    while (this.#isOn && !hasWritten() && Date.now() - startMs < warmUpMs) await pause(20);
    renew();
  }

  /** Of all brokers, because any of them may have to name the new leader. */
  async #addresses(): Promise<string | null> {
    try {
      const { data } = await this.#context.shared(ClusterState).brokers.read();
      const { brokers, unreachable, clusterId } = data;
      if (isOtherCluster(this.#context, clusterId)) throw new ProblemError("conflict", otherCluster);
      this.#problem = unreachable === null ? null : { kind: "unavailable", message: unreachable };
      return brokers.map(({ host, port }) => `${host}:${port}`).join(",") || null;
    } catch (error) {
      this.#problem = problemOf(error);
      return null;
    }
  }

  #start(bootstrap: string): CanaryWriter {
    const { startCanary, connection } = this.#context.options;
    this.#admin ??= this.#context.newAdmin();
    // A writer that is stopping can still report.
    const whileCurrent =
      <T>(report: (value: T) => void) =>
      (value: T): void =>
        this.#writer === writer ? report(value) : undefined;
    const writer = startCanary(
      this.#admin,
      { ...connection, bootstrap: withSchemeOf(connection, bootstrap) },
      {
        sent: whileCurrent((atMs) => this.waits.sent(atMs)),
        acknowledged: whileCurrent((atMs) => {
          this.waits.acknowledged(atMs);
          this.#problem = null;
        }),
        refused: whileCurrent((message) => {
          this.#problem = { kind: "unavailable", message };
        }),
        denied: whileCurrent((message) => {
          void this.setEnabled(false);
          this.#problem = { kind: "denied", message };
        }),
      },
    );
    return writer;
  }

  async #stop(): Promise<void> {
    const writer = this.#writer;
    clearTimeout(this.#lease);
    this.#writer = null;
    this.waits.sentMs = null;
    await writer?.stop().catch(this.#context.options.onBug);
  }
}
