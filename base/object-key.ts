// core: which keys an ObjectStore accepts.
import { quoted } from "./quoted.ts";
import { StoreError } from "./store-error.ts";

export function isObjectKey(key: string): boolean {
  return key.split("/").every((part) => /^[\w.-]+$/.test(part) && part !== "." && part !== "..");
}

/** Throws StoreError. */
export function checkKey(key: string): void {
  if (isObjectKey(key)) return;
  const expected = 'a relative path of letters, digits, ".", "_" and "-"';
  throw new StoreError(`The key ${quoted(key)} should be ${expected}.`, { isTransient: false });
}

/** Throws StoreError. */
export function checkPrefix(prefix: string): void {
  if (prefix === "" || (prefix.endsWith("/") && isObjectKey(prefix.slice(0, -1)))) return;
  throw new StoreError(`The prefix ${quoted(prefix)} should be empty, or a key followed by "/".`, {
    isTransient: false,
  });
}
