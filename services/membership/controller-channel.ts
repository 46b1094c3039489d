// shell: sends requests to the active controller, which may be this node. Follows the controller when it
// moves, and retries until the request times out. A request whose response was lost may have been
// carried out.
import { InvariantError } from "../../base/assert.ts";
import { Backoff } from "../../base/backoff.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { randomUuid } from "../../base/uuid.ts";
import type { CancelSignal } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type {
  AllocateProducerIdsResponse,
  AlterPartitionRequest,
  AlterPartitionResponse,
  PeerApi,
  PeerCaller,
} from "../../proto/peer/peer-api.ts";
import type { ControllerPort, ForwardedChange } from "../broker/deps.ts";

type ControllerCalls = Pick<PeerCaller, "forward" | "alterPartition" | "allocateProducerIds">;

interface ControllerChannelOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** This broker; `epoch` is that of its registration, -1 before it. */
  readonly broker: { readonly nodeId: number; readonly epoch: number };
  /** Node id of the active controller; -1: not known. */
  readonly leaderId: () => number;
  /** The connection to another node. The owner of the connection closes it. */
  readonly connect: (nodeId: number) => PeerCaller;
  /** The controller of this node; null: it has none. */
  readonly local: Pick<PeerApi, keyof ControllerCalls> | null;
}

const leaderCheckMs = 50;
const retryMinMs = 20;
const retryMaxMs = 250;
const alterPartitionTimeoutMs = 2000;

export class ControllerChannel implements ControllerPort {
  readonly #options: ControllerChannelOptions;
  /** Each ends the pause of one request before its next attempt. */
  readonly #pauses = new Set<() => void>();

  constructor(options: ControllerChannelOptions) {
    this.#options = options;
  }

  /** Requests that wait for their next attempt go to the new controller at once. */
  controllerChanged(): void {
    if (this.#options.leaderId() < 0) return;
    for (const end of [...this.#pauses]) end();
  }

  async forward(request: Parameters<ControllerPort["forward"]>[0]): Promise<Uint8Array> {
    return (await this.forwardChange(request, { cancelled: false })).body;
  }

  async forwardChange(
    request: Parameters<ControllerPort["forward"]>[0],
    signal: Pick<CancelSignal, "cancelled">,
  ): Promise<ForwardedChange> {
    const { timeoutMs, principal = null, ...forwarded } = request;
    const call = { ...forwarded, principal, requestId: randomUuid(this.#options.random) };
    const name = `API ${call.apiKey}`;
    let attempts = 0;
    const { errorCode, body, metadataEnd } = await this.#retry(name, timeoutMs, (controller, leftMs) => {
      if (signal.cancelled) throw new BrokerError("REQUEST_TIMED_OUT", `${name}: the client no longer waits`);
      attempts++;
      return controller.forward(call, { timeoutMs: leftMs });
    });
    if (errorCode !== ErrorCode.NONE) throw BrokerError.fromCode(errorCode);
    return { body, metadataEnd, wasResent: attempts > 1 };
  }

  allocateProducerIds({ timeoutMs }: { timeoutMs: number }): Promise<AllocateProducerIdsResponse> {
    return this.#retry("AllocateProducerIds", timeoutMs, (controller, leftMs) => {
      const { nodeId, epoch: brokerEpoch } = this.#options.broker;
      return controller.allocateProducerIds({ nodeId, brokerEpoch }, { timeoutMs: leftMs });
    });
  }

  /** Tries once: the proposer has to check the ISR again before another attempt. */
  alterPartition(request: AlterPartitionRequest): Promise<AlterPartitionResponse> {
    return this.#attempt(alterPartitionTimeoutMs, (controller, timeoutMs) =>
      controller.alterPartition(request, { timeoutMs }),
    );
  }

  async #retry<T extends { errorCode: number }>(
    name: string,
    timeoutMs: number,
    run: (controller: ControllerCalls, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const { clock, random } = this.#options;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const backoff = new Backoff({ baseMs: retryMinMs, maxMs: retryMaxMs }, random);
    let lastProblem = "no active controller is known";
    for (;;) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0) break;
      try {
        const response = await this.#attempt(leftMs, run);
        if (response.errorCode !== ErrorCode.NOT_CONTROLLER) return response;
        lastProblem = "the node that was asked is not the active controller";
      } catch (error) {
        if (!isRetriable(error)) throw error;
        lastProblem = (error as Error).message;
      }
      const pauseMs = Math.min(backoff.nextMs(), Math.max(0, deadlineMs - clock.monotonicMs()));
      const isNewController = await this.#pause(pauseMs);
      if (isNewController) backoff.reset();
    }
    const text = `${name}: the controller has not answered within ${timeoutMs} ms; ${lastProblem}`;
    throw new BrokerError("REQUEST_TIMED_OUT", text);
  }

  /** Resolves with true when another controller ended the pause early. */
  #pause(ms: number): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isEarly: boolean): void => {
        this.#pauses.delete(endEarly);
        timer.cancel();
        resolve(isEarly);
      };
      const endEarly = (): void => end(true);
      const timer = this.#options.clock.after(ms, () => end(false));
      this.#pauses.add(endEarly);
    });
  }

  /** Rejects when another controller becomes active: the old one may hang. */
  async #attempt<T>(
    timeoutMs: number,
    run: (controller: ControllerCalls, timeoutMs: number) => Promise<T>,
  ): Promise<T> {
    const { clock, leaderId, broker, connect, local } = this.#options;
    const leader = leaderId();
    if (leader < 0) throw new BrokerError("NOT_CONTROLLER", "no active controller is known");
    const controller = leader === broker.nodeId ? local : connect(leader);
    if (controller === null) throw new BrokerError("NOT_CONTROLLER", "this node is not a controller");
    const { promise: abandoned, reject: abandon } = Promise.withResolvers<never>();
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const check = (): void => {
      const now = leaderId();
      if (now >= 0 && now !== leader) abandon(new Error(`the controller moved from ${leader} to ${now}`));
      else if (clock.monotonicMs() >= deadlineMs) abandon(new Error(`controller ${leader} has not answered`));
      else timer = clock.after(leaderCheckMs, check);
    };
    let timer = clock.after(leaderCheckMs, check);
    try {
      return await Promise.race([run(controller, timeoutMs), abandoned]);
    } finally {
      timer.cancel();
    }
  }
}

function isRetriable(error: unknown): boolean {
  if (error instanceof InvariantError) return false;
  return !(error instanceof BrokerError) || error.code === ErrorCode.NOT_CONTROLLER;
}
