// core: how the changes of a stored table leave its operator: each one at once, or the last one of each entry
// at the next commit, in the order of these last changes.
import type { Entry } from "../state/entry.ts";
import type { Receive, TaskContext } from "../topology/operator.ts";

/** Gives on that an entry has changed; `before`: its value until then. */
export type EmitChange = (entry: Entry, before: unknown) => void;

export function tableResults(
  task: TaskContext,
  next: Receive,
  keyOf: (entry: Entry) => unknown = ({ key }) => key,
): EmitChange {
  if (!task.holdsResults) {
    return (entry, before) => next(keyOf(entry), entry.value, entry.timestamp, before);
  }
  let held: Entry[] = [];
  let leaving: Entry[] = [];
  let changes = 0;
  task.onFlush({
    begin: () => {
      leaving = held.sort((one, other) => one.heldNumber - other.heldNumber);
      held = [];
      return leaving.length;
    },
    emit: (index) => {
      const entry = leaving[index]!;
      if (!entry.isHeld) return;
      entry.isHeld = false;
      const before = entry.known;
      // An entry that came and went again is no news.
      if (entry.value === null && before === null) return;
      task.record.timestamp = entry.timestamp;
      next(keyOf(entry), entry.value, entry.timestamp, before);
    },
  });
  return (entry, before) => {
    entry.heldNumber = ++changes;
    if (entry.isHeld) return;
    entry.isHeld = true;
    entry.known = before;
    held.push(entry);
    task.onFailure(() => {
      entry.isHeld = false;
    });
  };
}
