// test: finds out whether anything still holds an object.
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

export async function isCollected(reference: WeakRef<object>): Promise<boolean> {
  // A WeakRef holds its target until the end of the turn in which it was last used.
  await nextTurn();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  return reference.deref() === undefined;
}
