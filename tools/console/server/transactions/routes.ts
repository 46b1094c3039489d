// The API of the Transactions page. An abort names one transaction, and is refused if that one has
// ended since the page showed it.
import { Hono } from "hono";
import type { Admin, TransactionDescription } from "../../../../client/index.ts";
import { isAbortable, isOpen, openMsOf, openStates } from "../../../operations/transactions/open.ts";
import type { ConsoleContext } from "../context.ts";
import { body, text, whole } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { Source } from "../source.ts";
import { findBlockers } from "./blockers.ts";

export interface OpenRow extends Omit<TransactionDescription, "coordinator"> {
  readonly coordinatorId: number;
  readonly openMs: number | null;
  readonly isAbortable: boolean;
}

/** The oldest first. */
async function listOpen(admin: Admin): Promise<OpenRow[]> {
  const ids = (await admin.listTransactions({ states: openStates })).map((one) => one.transactionalId);
  // A transaction can end, and its id can expire, after it was listed.
  return (await admin.describeTransactions(ids, { skipMissing: true }))
    .filter(isOpen)
    .map((one) => {
      const { coordinator, ...rest } = one;
      const openMs = openMsOf(one, Date.now());
      return { ...rest, coordinatorId: coordinator.id, openMs, isAbortable: isAbortable(one) };
    })
    .sort((one, other) => one.startedAtMs - other.startedAtMs);
}

const producer = { producerId: whole(), producerEpoch: whole() };

export function transactionsRoutes(context: ConsoleContext) {
  // A search of all partitions must not hold up other pages, and an abort waits for its markers.
  const admin = context.newAdmin();
  const open = new Source(() => listOpen(context.admin));
  const blockers = new Source(() => findBlockers(admin), 4_000);
  const outdate = (): void => {
    open.outdate();
    blockers.outdate();
  };
  return new Hono()
    .get("/transactions/open", async (c) => c.json(await open.read()))
    .get("/transactions/blockers", async (c) => c.json(await blockers.read()))
    .post(
      "/transactions/abort",
      body({ transactionalId: text(), ...producer, startedAtMs: whole(-1) }),
      async (c) => {
        const { transactionalId, producerId, producerEpoch, startedAtMs } = c.req.valid("json");
        const [now] = await admin.describeTransactions([transactionalId], { skipMissing: true });
        const isSame =
          now?.producerId === producerId &&
          now.producerEpoch === producerEpoch &&
          now.startedAtMs === startedAtMs;
        if (!isSame || !isAbortable(now))
          throw new ProblemError("conflict", "This transaction has ended meanwhile. Nothing was changed.");
        await admin.fenceProducers([transactionalId]).finally(outdate);
        return c.json({});
      },
    )
    .post(
      "/transactions/abort-hanging",
      body({ topic: text(249), partition: whole(), startOffset: whole(), ...producer }),
      async (c) => {
        const { topic, partition, startOffset, producerId, producerEpoch } = c.req.valid("json");
        const found = (await admin.findHangingTransactions({ partitions: [{ topic, partition }] })).find(
          (one) =>
            one.startOffset === startOffset &&
            one.producerId === producerId &&
            one.producerEpoch === producerEpoch,
        );
        if (found === undefined)
          throw new ProblemError("conflict", "This transaction does not hang. Nothing was changed.");
        await admin.abortTransaction(found).finally(outdate);
        return c.json({});
      },
    );
}
