// test: one incarnation of a program whose producers share a transactional id and stay idle for about as long
// as it takes to expire. A producer that was fenced must stay fenced.
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { producerOptionsOf, type WriterOptions, writeOne } from "./transaction-writer.ts";

const hourMs = 3_600_000;
const attemptsMax = 4;

/** Completes the round that it has begun when `stop` is aborted. */
export async function writeAcrossExpiry(
  env: ClientEnv,
  stop: AbortSignal,
  options: WriterOptions & { readonly expirationMs: number },
): Promise<void> {
  const { random, model, newId, expirationMs } = options;
  while (!stop.aborted) {
    const own = { ...options, transactionalId: `${options.transactionalId} for ${newId()}` };
    const writers = Array.from({ length: 2 }, () => {
      // With the short intervals, renewals keep the id alive and race with transactions.
      const transactionalIdRenewalMs = random.pick([20, 300, hourMs, hourMs, hourMs, hourMs]);
      const producer = new ProducerClient(env, { ...producerOptionsOf(own), transactionalIdRenewalMs });
      return { producer, known: model.addProducer(own.transactionalId) };
    });
    /** Until the producer has committed, or is fenced. */
    const write = async (writer: (typeof writers)[number]): Promise<void> => {
      const before = writer.known.commits;
      for (let left = attemptsMax; left > 0 && writer.known.commits === before; left--)
        if ((await writeOne(env, writer, own)) === "fenced") return;
    };
    try {
      for (const writer of writers) await write(writer);
      await sleep(env.clock, random.between(0.8 * expirationMs, 2 * expirationMs));
      for (const writer of random.chance(0.7) ? writers : writers.toReversed()) await write(writer);
    } finally {
      await Promise.all(writers.map(({ producer }) => producer.close({ timeoutMs: 3_000 })));
    }
  }
}
