// shell: for handlers whose items can each take a while, such as a lookup in a compressed batch.
import type { RequestTurns } from "../../proto/broker-api.ts";

/** Like `items.map`, but continues in later turns of the event loop when this one is used up. */
export async function mapInTurns<Item, Result>(
  turns: RequestTurns | undefined,
  items: readonly Item[],
  run: (item: Item) => Result,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const item of items) {
    if (turns?.isOver) return results.concat(await turns.mapLater(items.slice(results.length), run));
    results.push(run(item));
  }
  return results;
}
