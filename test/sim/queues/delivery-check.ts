// test: watches the share requests that brokers answer, and the states that coordinators commit. It knows
// nothing of the leaders' windows, and keeps its own account of each offset.
import { wholeState } from "../../../cluster/coordinator/share/states.ts";
import { startOf } from "../../../cluster/share/window.ts";
import type { BrokerApi, CancelSignal } from "../../../proto/broker-api.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import { acknowledgeType, acquireMode, closingEpoch, openingEpoch } from "../../../proto/share.ts";
import type { CheckCounts } from "../invariants.ts";
import type { SimNode } from "../sim-node.ts";
import type { QueueGroupPlan, QueuePlan } from "./plan.ts";

type Request = RequestOf<"ShareAcknowledge"> | RequestOf<"ShareFetch">;
type Response = ResponseOf<"ShareFetch">;

interface Hold {
  readonly memberId: string;
  /** The broker's process and its leader epoch. */
  readonly leadership: string;
  /** The lock lasts at least until then, unless a session of the member ends. */
  untilMs: number;
  readonly wallMs: number;
  isReleased(): boolean;
}

interface Fate {
  hold: Hold | null;
  /** When a broker confirmed that the record was accepted or rejected. */
  finishedMs: number;
  /** The last delay that a broker confirmed, with the attempts that went with it. */
  delay: { readonly confirmedMs: number; readonly untilMs: number; readonly failures: number } | null;
}

interface CheckOptions {
  readonly plan: QueuePlan;
  readonly checks: CheckCounts;
  nowMs(): number;
  onViolation(violation: unknown): void;
}

export class DeliveryCheck {
  readonly #options: CheckOptions;
  readonly #watched = new WeakSet<BrokerApi>();
  readonly #fates = new Map<string, Fate>();
  /** How many sessions have ended, by node and member. */
  readonly #endings = new Map<string, number>();
  readonly #starts = new Map<string, { readonly start: number; readonly committedEnd: number }>();

  constructor(options: CheckOptions) {
    this.#options = options;
  }

  startOf(groupId: string, partition: number): number {
    return this.#starts.get(`${groupId}/${partition}`)?.start ?? -1;
  }

  afterEvent(node: SimNode): void {
    const { broker, brokerServer } = node.running ?? {};
    if (!broker || !brokerServer) return;
    if (!this.#watched.has(broker)) this.#watch(node, broker);
    for (const { store } of brokerServer.groups.loadedShards())
      for (const { groupId } of this.#options.plan.groups) {
        const group = store.committed.get(groupId)?.share;
        for (const state of group?.states.values().flatMap((states) => states.values()) ?? [])
          this.#checkStart(
            `${groupId}/${state.partition}`,
            () => startOf(wholeState(group!, state)),
            store.committedEnd,
          );
      }
  }

  #checkStart(key: string, storedStart: () => number, committedEnd: number): void {
    const known = this.#starts.get(key);
    // A deposed coordinator learns of commits late, or never.
    if (known !== undefined && known.committedEnd >= committedEnd) return;
    const start = storedStart();
    const text = (): string => `${key} went from ${known!.start} to ${start}`;
    this.#options.checks.hold(
      "queues: the start offset never goes back",
      start >= (known?.start ?? -1),
      text,
    );
    this.#starts.set(key, { start, committedEnd });
  }

  #watch(node: SimNode, broker: BrokerApi): void {
    this.#watched.add(broker);
    const { shareFetch, shareAcknowledge } = broker;
    broker.shareFetch = (request, context) => {
      if (this.#groupOf(request).roundsUp) request.shareAcquireMode = acquireMode.batchOptimized;
      return this.#observe(node, request, context.signal, () => shareFetch(request, context));
    };
    broker.shareAcknowledge = (request, context) =>
      this.#observe(
        node,
        request,
        context.signal,
        () => shareAcknowledge(request, context) as Promise<Response>,
      );
  }

  async #observe(
    node: SimNode,
    request: Request,
    connection: CancelSignal,
    serve: () => Promise<Response>,
  ): Promise<Response> {
    const { nowMs, onViolation } = this.#options;
    const running = node.running!;
    const memberId = request.memberId!;
    const beganMs = nowMs();
    // A delay ends by the leaders' wall clocks, which can jump.
    const wallMs = node.machine.wallMs;
    const untilMs = beganMs + this.#groupOf(request).lockMs;
    const key = `${node.name} ${memberId}`;
    const end = (): void => void this.#endings.set(key, (this.#endings.get(key) ?? 0) + 1);
    if ("busyMs" in request && request.busyMs > 0 && !request.isRenewAck) return await serve();
    if (request.shareSessionEpoch === openingEpoch) connection.onCancel(end);
    // A new session keeps only the locks that it reclaims.
    if (request.shareSessionEpoch === openingEpoch) end();
    const endings = this.#endings.get(key);
    if (request.shareSessionEpoch === closingEpoch) end();
    const acknowledged = [...this.#acknowledgedIn(request)];
    const isRepeated = new Set(
      acknowledged.flatMap(({ fate }) => (fate.hold?.memberId === memberId ? [] : [fate])),
    );
    for (const { fate, type } of acknowledged)
      if (type !== acknowledgeType.renew && fate.hold?.memberId === memberId) fate.hold = null;
    const response = await serve();
    for (const { topicId, partitions } of response.responses)
      for (const { partitionIndex, acknowledgeErrorCode, acquiredRecords, reclaimed } of partitions) {
        for (const { partition, fate, type, delayMs, failures } of acknowledged) {
          if (partition !== partitionIndex || acknowledgeErrorCode !== 0) continue;
          if (type === acknowledgeType.renew && fate.hold?.memberId === memberId) fate.hold.untilMs = untilMs;
          if (delayMs > 0 && !isRepeated.has(fate))
            fate.delay = { confirmedMs: nowMs(), untilMs: wallMs + delayMs, failures };
          if (type === acknowledgeType.accept || type === acknowledgeType.reject)
            fate.finishedMs = Math.min(fate.finishedMs, nowMs());
        }
        const leaderEpoch = running.brokerServer!.replicas.partition(topicId, partitionIndex)?.leaderEpoch;
        const leadership = `${running.incarnationId} ${leaderEpoch}`;
        const hold = {
          memberId,
          leadership,
          untilMs,
          wallMs: Math.max(wallMs, node.machine.wallMs),
          isReleased: () => this.#endings.get(key) !== endings,
        };
        try {
          for (const range of acquiredRecords)
            this.#delivered(request, { partitionIndex, ...range }, hold, beganMs);
          for (const range of reclaimed)
            this.#delivered(request, { partitionIndex, ...range }, hold, beganMs);
        } catch (violation) {
          onViolation(violation);
        }
      }
    return response;
  }

  #delivered(
    request: Request,
    range: {
      partitionIndex: number;
      firstOffset: number;
      lastOffset: number;
      deliveryCount?: number;
      failures?: number;
    },
    hold: Hold,
    beganMs: number,
  ): void {
    const { checks, nowMs } = this.#options;
    const isValid = (one: Hold): boolean => nowMs() < one.untilMs && !one.isReleased();
    for (let offset = range.firstOffset; offset <= range.lastOffset; offset++) {
      const fate = this.#fateOf(request, range.partitionIndex, offset);
      const text = (): string =>
        `${request.groupId}: offset ${offset} of ${JSON.stringify({ range, hold, beganMs, before: fate })}`;
      checks.hold("queues: a confirmed accept is never delivered again", fate.finishedMs >= beganMs, text);
      const isClaim = range.deliveryCount === undefined;
      const isOwn = isClaim && fate.hold?.memberId === hold.memberId;
      const isHeld = !isOwn && fate.hold?.leadership === hold.leadership && isValid(fate.hold);
      if (isClaim)
        checks.hold("queues: a reclaimed record has no other holder", !(isHeld && isValid(hold)), text);
      if (fate.delay !== null && fate.delay.confirmedMs < beganMs) {
        checks.hold("queues: a delayed record does not come early", hold.wallMs >= fate.delay.untilMs, text);
        checks.hold(
          "queues: a delayed record keeps its attempts",
          isClaim || range.failures! >= fate.delay.failures,
          text,
        );
      }
      checks.hold("queues: no record is held twice under one leader", !(isHeld && isValid(hold)), text);
      const isWithinLimit = (range.deliveryCount ?? 0) <= this.#groupOf(request).attemptsMax;
      checks.hold("queues: a record gets no more attempts than the limit", isWithinLimit, text);
      fate.hold = { ...hold };
    }
  }

  *#acknowledgedIn(
    request: Request,
  ): Generator<{ partition: number; fate: Fate; type: number; delayMs: number; failures: number }> {
    for (const { partitionIndex: partition, acknowledgementBatches } of request.topics[0]?.partitions ?? [])
      for (const {
        firstOffset,
        lastOffset,
        acknowledgeTypes: types,
        delayMs,
        failures,
      } of acknowledgementBatches)
        for (let offset = firstOffset; offset <= lastOffset; offset++) {
          const type = types[offset - firstOffset] ?? types[0]!;
          yield { partition, fate: this.#fateOf(request, partition, offset), type, delayMs, failures };
        }
  }

  #fateOf({ groupId }: Request, partition: number, offset: number): Fate {
    const key = `${groupId}/${partition}/${offset}`;
    if (!this.#fates.has(key))
      this.#fates.set(key, { hold: null, delay: null, finishedMs: Number.POSITIVE_INFINITY });
    return this.#fates.get(key)!;
  }

  #groupOf({ groupId }: Request): QueueGroupPlan {
    return this.#options.plan.groups.find((one) => one.groupId === groupId)!;
  }
}
