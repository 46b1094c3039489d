// test: the window and its selections, beside a model that keeps one entry for each offset.
import fc from "fast-check";
import { expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { ShareRange } from "../../proto/peer/peer-api.ts";
import { acknowledgeType } from "../../proto/share.ts";
import { Selection, type SelectionLimits } from "./selection.ts";
import { DeliveryWindow, handBack, hasFailed, lagOf, type Span, unknownMember } from "./window.ts";

const { accept, release, reject, renew } = acknowledgeType;
const attemptsMax = 5;
const lock = { memberId: "a", deadlineMs: 10 };
const emptyWindow = () =>
  new DeliveryWindow({ end: 0, failedCount: 0, deletedCount: 0, ranges: [], pages: [] });
const offsetsOf = ({ first, last }: Span) => Array.from({ length: last - first + 1 }, (_, at) => first + at);

type Batch = Span & { readonly isMarker?: boolean };

function deliver(window: DeliveryWindow, log: readonly Batch[], given: Partial<SelectionLimits>, to = lock) {
  const selection = new Selection(window, {
    recordsMax: 1e6,
    isExact: true,
    spanMax: 1e6,
    attemptsMax,
    ...given,
  });
  for (const batch of log)
    if (batch.last >= (selection.next ?? Infinity)) selection.offer(batch, !batch.isMarker);
  window.acquire(selection.spans, to);
  return selection.spans;
}

const step = fc.record({
  kind: fc.constantFrom("fetch", "fetch", "acknowledge", "acknowledge", "close", "wait", "reload"),
  memberId: fc.constantFrom("a", "b"),
  number: fc.nat(20),
  length: fc.nat(3),
  type: fc.constantFrom(accept, release, release, reject, renew),
  isExact: fc.boolean(),
});
const shape = fc.record({ gap: fc.nat(1), size: fc.nat(7), isMarker: fc.constantFrom(false, false, true) });

it("agrees with the model through acknowledgements, expiries and reloads", () => {
  const steps = fc.array(step, { minLength: 40, maxLength: 120 });
  const property = fc.property(fc.array(shape, { minLength: 4 }), steps, (shapes, script) => {
    let end = 0;
    const log = shapes.map(({ gap, size, isMarker }) => {
      end += gap + size + 1;
      return { first: end - size - 1, last: end - 1, isMarker };
    });
    const jobs = log.filter(({ isMarker }) => !isMarker).flatMap(offsetsOf);
    const model = new Map(jobs.map((offset) => [offset, { count: 0, lock: null as typeof lock | null }]));
    let window = emptyWindow();
    let nowMs = 0;
    let failedCount = 0;
    const finish = (offset: number, type: number): void => {
      const entry = model.get(offset)!;
      entry.lock = null;
      if (type === release && entry.count < attemptsMax) return;
      model.delete(offset);
      if (type !== accept) failedCount++;
    };
    const heldWhere = (holds: (one: typeof lock) => boolean) =>
      [...model].filter(([, one]) => one.lock !== null && holds(one.lock)).map(([offset]) => offset);
    for (const { kind, memberId, number, length, type, isExact } of script) {
      const own = { memberId, deadlineMs: nowMs + 10 };
      const held = heldWhere((one) => one.memberId === memberId);
      if (kind === "fetch") {
        const waiting = [...model].filter(([, one]) => one.lock === null).map(([offset]) => offset);
        const spans = deliver(window, log, { recordsMax: number + 1, isExact }, own);
        const offsets = spans.flatMap(offsetsOf);
        expect(offsets).toEqual(waiting.slice(0, Math.max(1, offsets.length)));
        expect(offsets.length).toBeLessThanOrEqual(number + (isExact ? 1 : 8));
        for (const span of spans)
          for (const offset of offsetsOf(span)) {
            expect(span.deliveryCount).toBe(model.get(offset)!.count + 1);
            model.set(offset, { count: span.deliveryCount, lock: own });
          }
      } else if (kind === "acknowledge" && held.length > 0) {
        const first = held[number % held.length]!;
        const span = { first, last: first + length, type };
        const send = () => window.acknowledge([span], own, attemptsMax);
        if (offsetsOf(span).every((offset) => held.includes(offset))) {
          send();
          for (const offset of offsetsOf(span))
            if (type === renew) model.get(offset)!.lock = own;
            else finish(offset, type);
        } else expect(send).toThrow(/does not hold|has not been delivered/);
      } else if (kind === "close") {
        expect(window.release((one) => one.memberId === memberId, attemptsMax)).toBe(held.length);
        for (const offset of held) finish(offset, release);
      } else if (kind === "wait") {
        nowMs += number;
        window.expire(nowMs, attemptsMax);
        for (const offset of heldWhere((one) => one.deadlineMs <= nowMs)) finish(offset, release);
      } else if (kind === "reload") {
        window = new DeliveryWindow(window.snapshot());
        for (const offset of heldWhere(() => true))
          model.set(offset, { count: model.get(offset)!.count - 1, lock: null });
      }
      window.archive(window.ranges.filter(hasFailed));
      const unfinished = [...model.keys()].filter((offset) => offset < window.end);
      expect(window.ranges.flatMap(offsetsOf)).toEqual(unfinished);
      expect(window.heldCount).toBe(heldWhere(() => true).length);
      expect(window.snapshot().failedCount).toBe(failedCount);
      expect(lagOf(window.snapshot(), 0, end)).toBe(unfinished.length + end - window.end);
    }
  });
  fc.assert(property);
});

it("delivers fewer records at a time once half their attempts are used", () => {
  const window = emptyWindow();
  const sizes = Array.from({ length: 9 }, () => {
    deliver(window, [{ first: 0, last: 7 }], {});
    return window.release(() => true, attemptsMax);
  });
  expect(sizes).toEqual([8, 8, 8, 4, 1, 1, 1, 1, 4]);
});

it("stops at the span limit behind one unfinished record, but finishes a batch that it began", () => {
  const window = emptyWindow();
  const log = [0, 60, 120].map((first) => ({ first, last: first + 59 }));
  expect(deliver(window, log, { spanMax: 100 })).toMatchObject([{ first: 0, last: 119 }]);
  window.acknowledge([{ first: 1, last: 119, type: accept }], lock, attemptsMax);
  expect(deliver(window, log, { spanMax: 100 })).toEqual([]);
  window.acknowledge([{ first: 0, last: 0, type: accept }], lock, attemptsMax);
  expect(deliver(window, log, { spanMax: 100 })).toMatchObject([{ first: 120, last: 179 }]);
});

it("takes only a part of a batch with more records than a snapshot may list", () => {
  const spans = deliver(emptyWindow(), [{ first: 0, last: 99_999 }], { isExact: false });
  expect(spans).toMatchObject([{ first: 0, last: limits.shareUnfinishedRecordsMax - 1 }]);
});

it("keeps delays and attempts through reloads from the pages that were stored", () => {
  const kind = fc.constantFrom(
    "fetch",
    "fetch",
    "delay",
    "delay",
    "accept",
    "wait",
    "store",
    "reload",
    "delete",
  );
  const steps = fc.array(fc.record({ kind, number: fc.nat(40) }), { minLength: 40, maxLength: 150 });
  const property = fc.property(steps, (script) => {
    const log = [{ first: 0, last: 199 }];
    const model = new Map(offsetsOf(log[0]!).map((offset) => [offset, { dueMs: 0, failures: 0 }]));
    const pages = new Map<number, ShareRange[]>();
    let window = emptyWindow();
    let held: number[] = [];
    let nowMs = 1;
    let storedRevision = 0;
    let deletedCount = 0;
    const store = () => {
      const snapshot = window.snapshot(storedRevision);
      for (const { page, ranges } of snapshot.pages) pages.set(page, ranges);
      storedRevision = window.revision;
      return { ...snapshot, pages: [...pages].map(([page, ranges]) => ({ page, ranges })) };
    };
    for (const { kind, number } of script) {
      const offset = held[number % held.length];
      const span = { first: offset!, last: offset! };
      if (kind === "fetch") {
        window.resume(nowMs, number + 1, number % 2 === 0);
        for (const one of deliver(window, log, { recordsMax: number + 1 }))
          for (const delivered of offsetsOf(one)) {
            expect(model.get(delivered)!.dueMs).toBeLessThanOrEqual(nowMs);
            expect([one.failures, one.deliveryCount]).toEqual([model.get(delivered)!.failures, 1]);
            held.push(delivered);
          }
      } else if (kind === "delay" && offset !== undefined) {
        const next = { dueMs: nowMs + number, failures: model.get(offset)!.failures + 1 };
        const history = { failures: next.failures, sparedSinceMs: 0, sparedFailures: 0 };
        window.acknowledge([{ ...span, type: handBack, dueMs: next.dueMs, history }], lock, attemptsMax);
        model.set(offset, next);
      } else if (kind === "accept" && offset !== undefined) {
        window.acknowledge([{ ...span, type: accept }], lock, attemptsMax);
        model.delete(offset);
      } else if (kind === "wait") nowMs += number;
      else if (kind === "store") store();
      else if (kind === "reload") {
        window = new DeliveryWindow(store(), { reservation: { memberId: unknownMember, deadlineMs: 0 } });
        held = [];
        storedRevision = 0;
      } else if (kind === "delete") {
        const gone = [...model.keys()].filter((one) => one < number && !held.includes(one));
        expect(window.skipDeleted(number)).toBe(gone.length);
        for (const one of gone) model.delete(one);
        deletedCount += gone.length;
      }
      if (kind === "delay" || kind === "accept") held = held.filter((one) => one !== offset);
      expect(window.start).toBe(Math.min(window.end, ...model.keys()));
    }
    const stored = store();
    const unfinished = [stored, ...stored.pages].flatMap(({ ranges }) => ranges.flatMap(offsetsOf));
    expect(unfinished.sort((a, b) => a - b)).toEqual([...model.keys()].filter((one) => one < window.end));
    expect(stored.deletedCount).toBe(deletedCount);
  });
  fc.assert(property);
});

it("clears a record of the delivery that a lost connection cost it, once its member is back", () => {
  const window = emptyWindow();
  const log = [{ first: 0, last: 1 }];
  const own = { ...lock, canReclaim: true };
  deliver(window, log, {}, own);
  window.relock("a", (one) => ({ ...one, isOrphan: true }));
  window.expire(10, attemptsMax);
  deliver(window, log, { recordsMax: 1 }, { ...lock, memberId: "b" });
  expect(window.reclaim(log, own)).toMatchObject([{ first: 1, last: 1 }]);
  expect(window.ranges.map((one) => [one.lock?.memberId, one.deliveryCount])).toEqual([
    ["b", 1],
    ["a", 1],
  ]);
});
