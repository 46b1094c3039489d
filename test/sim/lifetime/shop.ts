// test: the applications of a lifetime run. Each runs on its own machine, logs in as its own user, and finds
// the cluster through one bootstrap name. One that fails with a clear error is restarted, as by an
// orchestrator; any other failure ends the run.
import { messageOf } from "../../../base/message-of.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Network } from "../../../base/ports/network.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { ClientError } from "../../../client/errors.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { StreamsError } from "../../../streams/errors.ts";
import { Violation } from "../invariants.ts";
import { kafkaPort } from "../sim-node.ts";
import { type Application, applications, type Floor } from "./applications.ts";
import type { Ledger } from "./ledger.ts";
import { loginOf, type Site } from "./site.ts";
import type { Stage } from "./stage.ts";

const bootstrapName = "shop";

export class Shop implements Floor {
  readonly applications: readonly Application[];
  readonly ledger: Ledger;
  /** Where the bootstrap name leads. */
  site: Site;
  isOpen = true;
  /** The last error of each application that names a command, for the operator to read. */
  readonly advice = new Map<Application, string>();
  #ahead: { readonly name: string; readonly to: Site } | null = null;
  readonly #stage: Stage;
  readonly #running = new Map<
    Application,
    { readonly abort: AbortController; readonly ended: Promise<void> }
  >();

  constructor(stage: Stage, ledger: Ledger, site: Site) {
    this.#stage = stage;
    this.ledger = ledger;
    this.site = site;
    this.applications = applications(this, stage.world.random.fork("shop"));
    for (const { name } of this.applications) stage.world.addNode(name);
  }

  /** Starts the applications that are not running. */
  start(wanted: readonly Application[] = this.applications): void {
    for (const application of wanted.filter((one) => !this.#running.has(one))) {
      const abort = new AbortController();
      this.advice.delete(application);
      this.#running.set(application, { abort, ended: this.#keepRunning(application, abort.signal) });
    }
  }

  /** Restarts one application on the cluster to which the others will follow. */
  async moveAhead(name: string, to: Site): Promise<void> {
    await this.stop((one) => one.name === name);
    this.#ahead = { name, to };
    this.start(this.applications.filter((one) => one.name === name));
    await this.#stage.sleep(1_500);
  }

  /** Points the bootstrap name at this cluster. */
  moveTo(site: Site): void {
    this.site = site;
    this.#ahead = null;
  }

  /** As SIGTERM does. */
  async stop(isChosen: (application: Application) => boolean): Promise<void> {
    const chosen = [...this.#running].filter(([application]) => isChosen(application));
    if (chosen.length > 0) this.#stage.note(`stopping ${chosen.map(([{ name }]) => name)}`);
    for (const [, { abort }] of chosen) abort.abort();
    await Promise.all(chosen.map(([, { ended }]) => ended));
    for (const [application] of chosen) this.#running.delete(application);
  }

  /** Kills about half of the applications. The others carry what they know into the new situation. */
  killSome(): void {
    const { random, world } = this.#stage;
    const chosen = [...this.#running.keys()].filter(() => random.chance(0.5));
    this.#stage.note(`killing ${chosen.map(({ name }) => name)}`);
    for (const application of chosen) {
      world.node(application.name).crash({ kind: "process" });
      this.#running.delete(application);
      this.ledger.abandon(application.name);
    }
  }

  async #keepRunning(application: Application, signal: AbortSignal): Promise<void> {
    const machine = this.#stage.world.node(application.name);
    const env = this.#resolving(application.name, machine.start());
    const connection = {
      bootstrap: `${bootstrapName}:${kafkaPort}`,
      sasl: loginOf(application.user),
      requestTimeoutMs: 4_000,
      connectTimeoutMs: 1_000,
    };
    while (!signal.aborted) {
      await application.run({ env, connection, signal }).catch((error: unknown) => {
        this.report(application.name, error);
        if (/\bottla streams/.test(messageOf(error))) this.advice.set(application, messageOf(error));
      });
      await sleep(env.clock, 1_000, signal);
    }
    machine.crash({ kind: "process" });
  }

  report(name: string, error: unknown): void {
    const stage = this.#stage;
    const invariant = "lifetime: an application works with its role, or gets a clear error";
    const isKnown = [ClientError, BrokerError, StreamsError].some((kind) => error instanceof kind);
    stage.note(`${name}: ${messageOf(error)}`);
    stage.checks.add(invariant);
    if (!isKnown || /AUTHORIZATION|AUTHENTICATION|not allowed/.test(String(error)))
      stage.fail(new Violation("wrong", invariant, `${name}: ${(error as Error).stack}`));
  }

  #resolving(name: string, env: ClientEnv): ClientEnv {
    const connect: Network["connect"] = (options) => {
      const { nodes } = this.#ahead?.name === name ? this.#ahead.to : this.site;
      const host =
        options.host === bootstrapName ? nodes[env.random.uint32() % nodes.length]!.name : options.host;
      return env.network.connect({ ...options, host });
    };
    return { ...env, network: Object.assign(Object.create(env.network), { connect }) };
  }
}
