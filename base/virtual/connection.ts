// adapter: a simulated connection: how it opens, how it ends, and which events each end gets. Its two
// directions move the bytes.
//
//     connecting --accepted--> open --finish both ways, reset, destroy, timeout, crash--> over

import { Direction, type DirectionOwner } from "./direction.ts";
import type { Life } from "./life.ts";
import {
  type ConnectionHandle,
  End,
  type FirewallRule,
  type ListenerEntry,
  type NetworkView,
  networkError,
} from "./network-ends.ts";

export interface VirtualConnectionOptions {
  life: Life;
  from: string;
  to: string;
  key: string;
  timeoutMs: number;
  framing: "bytes" | "messages";
}

/** A first packet (SYN) without a reply is sent again after this long. */
const synRetryMs = [200, 1000] as const;

export class VirtualConnection implements DirectionOwner, ConnectionHandle {
  readonly client: End;
  readonly server: End;
  /** Called once: the connection is open (null), or could not be opened. */
  onOpen: (error: Error | null) => void = () => {};
  private readonly fabric: NetworkView;
  private readonly options: VirtualConnectionOptions;
  /** From client to server. */
  private readonly up: Direction;
  /** From server to client. */
  private readonly down: Direction;
  private state: "connecting" | "open" | "failed" = "connecting";

  constructor(fabric: NetworkView, options: VirtualConnectionOptions) {
    this.fabric = fabric;
    this.options = options;
    const isMessages = options.framing === "messages";
    const source = fabric.host(options.from);
    const port = Number(options.key.split(":")[1]) || 0;
    this.client = new End(options.from, source.nextPort++, options.life);
    this.server = new End(options.to, port, null);
    this.up = new Direction(fabric, this, { from: this.client, to: this.server }, isMessages);
    this.down = new Direction(fabric, this, { from: this.server, to: this.client }, isMessages);
  }

  get firewallRule(): FirewallRule | null {
    const { from, to, framing } = this.options;
    return framing === "messages" ? this.fabric.firewallRule(from, to) : null;
  }

  open(): void {
    const { scheduler } = this.fabric;
    const { life, timeoutMs } = this.options;
    scheduler.after(timeoutMs, {
      label: "net.timeout",
      life,
      run: () => this.fail("ETIMEDOUT"),
    });
    this.sendSyn();
  }

  // ---- Calls by the owner of an end ----

  send(end: End, chunks: readonly Uint8Array[]): boolean {
    const direction = this.directionFrom(end);
    if (end.isClosed || end.hasFinished || end.isDead) return true;
    direction.push(chunks);
    if (direction.pendingBytes <= this.fabric.settings.highWaterBytes) return true;
    end.needsDrain = true;
    return false;
  }

  pendingBytes(end: End): number {
    return this.directionFrom(end).pendingBytes;
  }

  finish(end: End): void {
    if (end.isClosed || end.hasFinished || end.isDead) return;
    end.hasFinished = true;
    this.directionFrom(end).pushFinish();
  }

  /** Closes at once. Bytes in flight either all arrive or are cut off by a reset. */
  destroy(end: End): void {
    if (end.isClosed || end.isDead) return;
    this.abandon(end);
    this.close(end, null);
  }

  setPaused(end: End, isPaused: boolean): void {
    end.isPaused = isPaused;
    if (!isPaused) this.directionTo(end).schedule();
  }

  /** The end has its event handlers now, and gets what arrived before. */
  started(end: End): void {
    this.directionTo(end).schedule();
  }

  // ---- Calls by the network and by the two directions ----

  /** A fault: both ends get a reset. */
  reset(): void {
    if (this.state !== "open") return;
    this.fabric.stats.resets++;
    for (const end of [this.client, this.server]) {
      if (end.isClosed || end.isDead) continue;
      end.hasFinished = true;
      this.directionTo(end).pushReset(networkError("ECONNRESET", "the connection was cut"));
    }
  }

  crash(life: Life, isPowerCut: boolean): void {
    for (const end of [this.client, this.server]) if (end.life === life) this.crashEnd(end, isPowerCut);
    this.forgetIfOver();
  }

  release(): void {
    this.up.release();
    this.down.release();
  }

  onFinishReceived(end: End): void {
    end.hasReceivedFinish = true;
    this.finish(end);
    this.closeIfDone(end);
  }

  onResetReceived(end: End, error: Error): void {
    const direction = this.directionFrom(end);
    if (!direction.isCut) direction.clear();
    this.close(end, error);
  }

  reachedClosedEnd(direction: Direction): void {
    const { to, from } = direction;
    if (from.isClosed || from.isDead || to.hasReceivedFinish) return;
    to.hasReceivedFinish = true;
    this.directionFrom(to).pushReset(networkError("ECONNRESET", "the other end is closed"));
  }

  flushed(end: End): void {
    if (end.isClosed || end.isDead) return;
    this.closeIfDone(end);
    if (!end.needsDrain || end.life === null) return;
    end.needsDrain = false;
    const run = (): void => {
      if (!end.isClosed) end.events?.onDrain();
    };
    this.fabric.scheduler.after(0, { label: "net.drain", life: end.life, run });
  }

  /**
   * A sender whose bytes are not delivered gives up after a while. The other end learns of it when the
   * network is open again.
   */
  stalled(direction: Direction): void {
    const { scheduler, random, settings } = this.fabric;
    const { stalls } = direction;
    const run = (): void => {
      const { from } = direction;
      if (!direction.isStalled || direction.stalls !== stalls || from.isClosed || from.isDead) return;
      direction.pushReset(networkError("ECONNRESET", "the other end gave up"));
      this.directionFrom(direction.to).clear();
      this.close(from, networkError("ETIMEDOUT", "sent bytes were not acknowledged"));
    };
    const delayMs = random.between(...settings.stallTimeoutMs);
    scheduler.after(delayMs, { label: "net.stalled", life: direction.from.life, run });
  }

  private directionFrom(end: End): Direction {
    return end === this.client ? this.up : this.down;
  }

  private directionTo(end: End): Direction {
    return end === this.client ? this.down : this.up;
  }

  /** Sends the first packet, and again until there is a reply or `open` has timed out. */
  private sendSyn(): void {
    const { scheduler, random } = this.fabric;
    const { from, to } = this.options;
    const arrive = (): void => {
      if (this.state !== "connecting" || this.client.isDead || this.client.isClosed) return;
      const target = this.fabric.hosts.get(to);
      const isBlocked = this.fabric.isBlocked(from, to) || this.fabric.isBlocked(to, from);
      if (target === undefined) {
        this.reply("ENOTFOUND");
      } else if (isBlocked || this.firewallRule === "drop" || !target.hasPower) {
        scheduler.after(random.between(...synRetryMs), { label: "net.syn", life: null, run: arrive });
      } else {
        const listener = target.listeners.get(this.options.key);
        const refuses = target.refuses || this.firewallRule === "refuse";
        const accepts = listener !== undefined && !listener.life.revoked && !refuses;
        if (accepts) this.accept(listener);
        this.reply(accepts ? null : "ECONNREFUSED");
      }
    };
    const delayMs = this.fabric.drawDelayMs(from, to);
    scheduler.after(delayMs, { label: "net.syn", life: null, run: arrive });
  }

  private accept(listener: ListenerEntry): void {
    this.state = "open";
    this.fabric.stats.connections++;
    this.server.life = listener.life;
    this.client.serverTls = listener.tls;
    const run = (): void => listener.onEnd(this, this.server, this.client);
    this.fabric.scheduler.after(0, { label: "net.accept", life: listener.life, run });
    this.up.open();
    this.down.open();
  }

  /** Replies to the client after a delay: the connection is open (null), or could not be opened. */
  private reply(code: string | null): void {
    const { from, to, life } = this.options;
    const run = (): void => {
      if (code !== null) this.fail(code);
      else if (!this.client.isClosed) this.onOpen(null);
      else this.onOpen(networkError("ECONNRESET", `connect from ${from} to ${to} ${this.options.key}`));
    };
    const delayMs = this.fabric.drawDelayMs(to, from);
    this.fabric.scheduler.after(delayMs, { label: "net.answer", life, run });
  }

  private fail(code: string): void {
    if (this.state !== "connecting") return;
    this.state = "failed";
    if (code === "ECONNREFUSED") this.fabric.stats.refusedConnects++;
    if (code === "ETIMEDOUT") this.fabric.stats.timedOutConnects++;
    const { from, to, key } = this.options;
    const error = networkError(code, `connect from ${from} to ${to} ${key}`);
    this.client.hasFinished = true;
    this.up.clear();
    this.close(this.client, error);
    this.onOpen(error);
  }

  private closeIfDone(end: End): void {
    if (end.hasReceivedFinish && end.hasFinished && this.directionFrom(end).pendingBytes === 0)
      this.close(end, null);
  }

  private close(end: End, error: Error | null): void {
    if (end.isClosed) return;
    end.isClosed = true;
    const { events } = end;
    if (events !== null && end.life !== null) {
      const run = (): void => events.onClose(error);
      this.fabric.scheduler.after(0, { label: "net.close", life: end.life, run });
    }
    // Bytes that arrive later find this end closed.
    this.directionTo(end).schedule();
    this.forgetIfOver();
  }

  /** Does what a kernel does when a process has closed its socket or has died: sends the end, or a reset. */
  private abandon(end: End): void {
    const direction = this.directionFrom(end);
    direction.dropWaiting();
    if (end.hasFinished) return;
    end.hasFinished = true;
    const leavesUnread = this.directionTo(end).hasItems;
    if (!leavesUnread && this.fabric.random.chance(0.75)) direction.pushFinish();
    else direction.pushReset(networkError("ECONNRESET", "the other end was destroyed"));
  }

  private crashEnd(end: End, isPowerCut: boolean): void {
    const direction = this.directionFrom(end);
    const other = end === this.client ? this.server : this.client;
    if (isPowerCut) this.fallSilent(direction, other);
    else if (!end.isClosed) this.abandon(end);
    end.isClosed = true;
    this.directionTo(end).receiverDied();
  }

  private fallSilent(direction: Direction, other: End): void {
    direction.dropWaiting();
    direction.cutMoving();
    if (other.life === null) return;
    const run = (): void => {
      if (!other.isClosed) this.close(other, networkError("ETIMEDOUT", "the other end fell silent"));
    };
    const delayMs = this.fabric.random.between(...this.fabric.settings.silenceTimeoutMs);
    this.fabric.scheduler.after(delayMs, { label: "net.silence", life: other.life, run });
  }

  private forgetIfOver(): void {
    const { client, server } = this;
    const clientOver = client.isClosed || client.isDead;
    const serverOver = server.life === null || server.isClosed || server.isDead;
    if (clientOver && serverOver) this.fabric.forget(this);
  }
}
