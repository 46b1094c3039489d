// test: a process that transfers amounts between accounts, each transfer in a transaction. It notes the
// committed ones in a file, and ends when its input is closed.
import { fstatSync, openSync, writeSync } from "node:fs";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { ClientError, Producer } from "../../../client/index.ts";
import { testSeed } from "../../parts/seed.ts";
import { accountNames, type Posting } from "./accounts.ts";

export interface TellerOptions {
  readonly bootstrap: string;
  readonly topic: string;
  readonly number: number;
  /** The file with a line for each committed transfer. */
  readonly notes: string;
}

class Refused extends Error {}

const { bootstrap, topic, number, notes } = JSON.parse(process.argv[2]!) as TellerOptions;
const file = openSync(notes, "a");
let isOver = false;
process.stdin.once("end", () => (isOver = true)).resume();

// With the size of its notes in the seed, a restarted teller does not repeat its transfers.
const random = new SeededRandom(`${testSeed}-${number}-${fstatSync(file).size}`);
const pick = (below: number): number => random.below(below);

const producer = new Producer({
  bootstrap,
  transactionalId: `teller-${number}`,
  transactionTimeoutMs: 10_000,
  lingerMs: 0,
});
const life = `${number}-${process.pid}`;
for (let count = 0; !isOver; count++) {
  const transfer = `${life}-${count}`;
  const from = pick(accountNames.length);
  const to = (from + 1 + pick(accountNames.length - 1)) % accountNames.length;
  const amount = 1 + pick(100);
  try {
    await producer.transaction(async (transaction) => {
      const post = (at: number, change: number) => {
        const posting: Posting = { transfer, account: accountNames[at]!, amount: change };
        return transaction.send({ topic, key: posting.account, value: JSON.stringify(posting) });
      };
      const taken = post(from, -amount);
      if (count % 10 === 9) {
        // The first posting is in the log when the transaction is aborted.
        await taken;
        throw new Refused();
      }
      void post(to, amount);
    });
    writeSync(file, `${transfer}\n`);
  } catch (error) {
    const isAborted = error instanceof ClientError && error.code === "TRANSACTION_ABORTED";
    if (!(isAborted || error instanceof Refused)) throw error;
  }
}
await producer.close();
process.exit(0);
