// adapter: hashes from Node's crypto module, which is loaded on first use.
import type * as Crypto from "node:crypto";
import type { Hashes, HashName } from "../ports/hashes.ts";

const keyBytes: Readonly<Record<HashName, number>> = { sha256: 32, sha512: 64 };
/** Node's pool has four threads, and disk syncs need the others. */
const derivationsAtOnce = 2;
export const derivationsWaitingMax = 2048;

function crypto(): typeof Crypto {
  return process.getBuiltinModule("node:crypto");
}

let running = 0;
const waiting: (() => void)[] = [];

async function withSlot<T>(work: () => Promise<T>): Promise<T> {
  if (running < derivationsAtOnce) running += 1;
  else if (waiting.length < derivationsWaitingMax) await new Promise<void>((start) => waiting.push(start));
  else throw new Error(`${derivationsWaitingMax} passwords are already waiting to be hashed`);
  try {
    return await work();
  } finally {
    const next = waiting.shift();
    if (next === undefined) running -= 1;
    else next();
  }
}

/** The limit on key derivations applies to the whole thread, so everyone shares this object. */
export const realHashes: Hashes = {
  hash: (name, data) => crypto().createHash(name).update(data).digest(),
  hmac: (name, key, data) => crypto().createHmac(name, key).update(data).digest(),
  pbkdf2: (name, password, salt, iterations) =>
    withSlot(
      () =>
        new Promise((resolve, reject) => {
          crypto().pbkdf2(password, salt, iterations, keyBytes[name], name, (error, key) =>
            error === null ? resolve(key) : reject(error),
          );
        }),
    ),
  areEqual: (one, other) => one.length === other.length && crypto().timingSafeEqual(one, other),
};

/** For the simulation: derives keys on this thread, so that no result depends on real time. */
export const blockingHashes: Hashes = {
  ...realHashes,
  pbkdf2: async (name, password, salt, iterations) =>
    crypto().pbkdf2Sync(password, salt, iterations, keyBytes[name], name),
};
