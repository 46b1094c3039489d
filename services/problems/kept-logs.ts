// shell: the damaged logs of a directory, and the folders that were set aside in it.
import { isSalvaged } from "../../cluster/log/directories/damaged-logs.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { NodeProblem } from "./node-problem.ts";

const itemsMax = 5;
const itemLengthMax = 400;

/**
 * These are only notes, because an offline partition is reported separately, and a restart would not help.
 */
export function keptLogProblems({ path, damaged, aside }: LogDirectory): NodeProblem[] {
  const problems: NodeProblem[] = [];
  if (damaged.marks.size > 0) {
    const text =
      `${path} has damaged logs that wait for another replica. If there is none, an unclean election ` +
      "continues with their intact records";
    const names = [...damaged.marks].map(([name, mark]) => (isSalvaged(mark) ? `${name} (salvaged)` : name));
    problems.push({ kind: "logs-damaged", text, detail: firstOf(names), isNote: true });
  }
  const folders = aside.list();
  if (folders.length > 0) {
    const text =
      `${path} has ${folders.length === 1 ? "1 folder" : `${folders.length} folders`} named *-aside, with ` +
      "data that the broker does not use. Read it with `ottla log dump`, and delete what you do not need";
    const reasons = folders.map((one) => `${one.path.slice(path.length + 1)}: ${one.reason}`);
    problems.push({ kind: "logs-set-aside", text, detail: firstOf(reasons), isNote: true });
  }
  return problems;
}

function firstOf(items: readonly string[]): string {
  const shown = items
    .slice(0, itemsMax)
    .map((one) => (one.length > itemLengthMax ? `${one.slice(0, itemLengthMax)}…` : one));
  return shown.join("; ") + (items.length > itemsMax ? `; and ${items.length - itemsMax} more` : "");
}
