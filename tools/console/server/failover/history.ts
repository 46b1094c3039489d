// The events that the console has read, in bounded memory, and the times from which some are missing.
import type { NodeEvent } from "../../../operations/timeline/events.ts";

/** Some events between these times were dropped, by a node or here. */
export interface Gap {
  readonly fromMs: number;
  readonly toMs: number;
}

/** As on the nodes, events about partitions cannot push out their causes. */
export const historyLimits = { partitionEvents: 50_000, otherEvents: 5_000, gaps: 200 } as const;

export class History {
  /** In the order of their times. */
  events: readonly NodeEvent[] = [];
  gaps: readonly Gap[] = [];
  readonly #last = new Map<number, NodeEvent>();

  /** The next events of one node. */
  read(events: readonly NodeEvent[]): void {
    for (const event of events) {
      const before = this.#last.get(event.node);
      const last = before !== undefined && before.sequence < event.sequence ? before : undefined;
      if (event.sequence > (last?.sequence ?? -1) + 1) this.#lose(last?.wallMs ?? 0, event.wallMs);
      this.#last.set(event.node, event);
    }
    this.add(events);
  }

  /** Events that belong to no node's sequence. */
  add(events: readonly NodeEvent[]): void {
    if (events.length === 0) return;
    const all = [...this.events, ...events].sort((a, b) => a.wallMs - b.wallMs);
    const room = { ...historyLimits } as Record<keyof typeof historyLimits, number>;
    const kept: NodeEvent[] = [];
    let droppedMs: number | null = null;
    for (const event of all.reverse()) {
      if (room["topic" in event.detail ? "partitionEvents" : "otherEvents"]-- > 0) kept.push(event);
      else droppedMs ??= event.wallMs;
    }
    this.events = kept.reverse();
    if (droppedMs !== null) this.#lose(0, droppedMs);
  }

  #lose(fromMs: number, toMs: number): void {
    const gaps = [...this.gaps.filter((gap) => gap.fromMs < fromMs || gap.toMs > toMs), { fromMs, toMs }];
    if (gaps.length > historyLimits.gaps) {
      const [a, b] = gaps.splice(0, 2) as [Gap, Gap];
      gaps.unshift({ fromMs: Math.min(a.fromMs, b.fromMs), toMs: Math.max(a.toMs, b.toMs) });
    }
    this.gaps = gaps;
  }
}

/** Both times are included. */
export function between(events: readonly NodeEvent[], fromMs: number, toMs: number): readonly NodeEvent[] {
  const countWhile = (isBefore: (wallMs: number) => boolean): number => {
    let low = 0;
    let high = events.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isBefore(events[middle]!.wallMs)) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  return events.slice(
    countWhile((ms) => ms < fromMs),
    countWhile((ms) => ms <= toMs),
  );
}
