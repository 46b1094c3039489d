// test: one incarnation of a program that transfers money between accounts. It takes over from its
// predecessor, reads the balances, and then writes two new balances per transaction. Only transactions keep
// the sum constant.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ClientError } from "../../client/errors.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { CommittedReader } from "./committed-reader.ts";
import type { CheckCounts } from "./invariants.ts";
import type { ReadRecord } from "./ledger.ts";
import { commit, outcomeOfError, producerOptionsOf, type WriterOptions } from "./transaction-writer.ts";

export const accountsTopic = "accounts";
const startBalance = 100;

export interface TransferOptions extends WriterOptions {
  /** This producer's name. Other producers may use the same transactional id. */
  readonly name: string;
  readonly accounts: number;
  readonly partitions: number;
  readonly checks: CheckCounts;
  readonly turns: Turns;
  /** The ids of the records of all acknowledged commits, shared by all producers. */
  readonly acknowledged: string[];
}

/** By account. */
type Balances = ReadonlyMap<string, number>;

/** Transfers money until `stop` is aborted, or until it cannot be sure of the balances. */
export async function transferMoney(
  env: ClientEnv,
  stop: AbortSignal,
  options: TransferOptions,
): Promise<void> {
  const { random, accounts } = options;
  const producer = new ProducerClient(env, producerOptionsOf(options));
  try {
    const balances = new Map(await takeOver(env, producer, options));
    while (!stop.aborted) {
      const changed = balances.size === 0 ? firstBalances(accounts) : transfer(balances, random);
      if (await write(producer, changed, options))
        for (const [account, balance] of changed) balances.set(account, balance);
      await sleep(env.clock, random.between(0, 40));
    }
  } catch (error) {
    outcomeOfError(error);
  } finally {
    await producer.close({ timeoutMs: 3_000 });
  }
}

/** Ends what other producers have left open, fences them, and reads the balances. */
async function takeOver(
  env: ClientEnv,
  producer: ProducerClient,
  options: TransferOptions,
): Promise<Balances> {
  const { turns, name, accounts, checks } = options;
  const expected = [...options.acknowledged];
  const isAlone = turns.begin(name);
  await producer.initTransactions();
  turns.end(name);
  const found: ReadRecord[] = [];
  const onRecord = (record: ReadRecord): void => void found.push(record);
  await new CommittedReader({ ...options, env, topic: accountsTopic, onRecord }).readToEnd();
  const ids = new Set(found.map(({ value }) => value.slice(0, value.indexOf(" "))));
  const missing = expected.filter((id) => !ids.has(id));
  checks.hold(
    "transactions: a producer that takes over reads all acknowledged commits",
    missing.length === 0,
    () => `${name} read to the end of ${accountsTopic}, and did not find ${missing.join(", ")}`,
  );
  const balances = balancesIn(found);
  if (isAlone()) checkSum(balances, { checks, accounts, who: name });
  return balances;
}

function firstBalances(accounts: number): Balances {
  return new Map(Array.from({ length: accounts }, (_, index) => [`account-${index}`, startBalance]));
}

function transfer(balances: Balances, random: SeededRandom): Balances {
  const from = random.pick([...balances.keys()]);
  const to = random.pick([...balances.keys()].filter((account) => account !== from));
  const amount = 1 + random.below(50);
  return new Map([
    [from, balances.get(from)! - amount],
    [to, balances.get(to)! + amount],
  ]);
}

/** False if the transaction was aborted, and the balances are as before. Rejects if it may be committed. */
async function write(
  producer: ProducerClient,
  balances: Balances,
  options: TransferOptions,
): Promise<boolean> {
  const { model, newId } = options;
  const written = model.begin();
  const transaction = producer.beginTransaction();
  const ids: string[] = [];
  for (const [account, balance] of balances) {
    const record = { id: newId(), topic: accountsTopic, key: account };
    ids.push(record.id);
    model.write(written, record);
    void transaction.send({ topic: accountsTopic, key: account, value: `${record.id} ${balance}` });
  }
  try {
    await commit(transaction, written, options);
    options.acknowledged.push(...ids);
    return true;
  } catch (error) {
    const isAborted = error instanceof ClientError && error.code === "TRANSACTION_ABORTED";
    if (!isAborted || error.mayHaveBeenWritten) throw error;
    outcomeOfError(error);
    return false;
  }
}

/** `found` is sorted by partition and offset, or is in the order in which it was read. */
export function balancesIn(found: readonly ReadRecord[]): Balances {
  return new Map(found.map(({ key, value }) => [key, Number(value.slice(value.indexOf(" ") + 1))]));
}

/** There are no balances before the first transaction. */
export function checkSum(
  balances: Balances,
  {
    checks,
    accounts,
    who,
  }: { readonly checks: CheckCounts; readonly accounts: number; readonly who: string },
): void {
  const sum = [...balances.values()].reduce((total, balance) => total + balance, 0);
  checks.hold(
    "transactions: the sum of all accounts is constant",
    balances.size === 0 || (balances.size === accounts && sum === accounts * startBalance),
    () => `${who} read ${JSON.stringify([...balances])}: the sum is ${sum}, not ${accounts * startBalance}`,
  );
}

/**
 * Tracks takeovers between producers with the same id. A producer knows the balances only if no other can
 * have written since its takeover.
 */
export class Turns {
  #begun = 0;
  readonly #takingOver = new Set<string>();

  /** Returns a function that says whether no other producer can have taken over since. */
  begin(name: string): () => boolean {
    // The process with this producer has crashed, and writes nothing.
    this.#takingOver.delete(name);
    const isFree = this.#takingOver.size === 0;
    const turn = ++this.#begun;
    this.#takingOver.add(name);
    return () => isFree && this.#begun === turn;
  }

  end(name: string): void {
    this.#takingOver.delete(name);
  }
}
