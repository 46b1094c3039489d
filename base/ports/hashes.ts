// port: the hash functions that logins need, and MD5 for the guids of schemas.

export type HashName = "sha256" | "sha512";

export interface Hashes {
  hash(name: HashName | "md5", data: Uint8Array): Uint8Array;
  hmac(name: HashName, key: Uint8Array, data: Uint8Array): Uint8Array;
  /**
   * The key is as long as the hash. Only a few run at a time, because they share threads with disk syncs;
   * rejects if too many are waiting.
   */
  pbkdf2(name: HashName, password: Uint8Array, salt: Uint8Array, iterations: number): Promise<Uint8Array>;
  /** The time that this takes does not depend on where the two differ. */
  areEqual(one: Uint8Array, other: Uint8Array): boolean;
}
