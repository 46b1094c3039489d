// The state and the errors of connectors and tasks.
import type { ReactNode } from "react";
import type { ConnectorRow } from "../../server/connect/connectors.ts";
import { Badge, type Tone } from "../ui/layout.tsx";
import { Text } from "../ui/text.tsx";

const tones = new Map<string, Tone>([
  ["RUNNING", "good"],
  ["FAILED", "bad"],
  ["TASK FAILED", "bad"],
  ["STALLED", "warning"],
  ["FLAGGED", "warning"],
  ["UNASSIGNED", "warning"],
  ["RESTARTING", "info"],
]);

export function WorkBadge({ state }: { state: string | null }): ReactNode {
  return (
    <Badge tone={tones.get(state ?? "") ?? "plain"}>
      <Text>{state === null ? "Starting" : state.slice(0, 1) + state.slice(1).toLowerCase()}</Text>
    </Badge>
  );
}

/** A worker calls a connector running even if all its tasks have failed. */
export function overallState({ state, tasks, flags }: ConnectorRow): string | null {
  if (state !== "RUNNING") return state;
  if (tasks.some((task) => task.state === "FAILED")) return "TASK FAILED";
  if (tasks.some((task) => task.state === "RUNNING" && (task.trouble ?? task.trace) !== null))
    return "STALLED";
  return flags.length > 0 ? "FLAGGED" : state;
}

export const hasFailed = (row: ConnectorRow): boolean => overallState(row)?.endsWith("FAILED") === true;

export function firstError({ trace, tasks }: ConnectorRow): string | undefined {
  return [trace, ...tasks.map((task) => task.trace ?? task.trouble)].find(Boolean)?.split("\n", 1)[0];
}

/** Those of the connector and of its tasks, each once. */
export const warningsOf = (row: ConnectorRow): string[] => [
  ...new Set([row, ...row.tasks].flatMap(({ warnings }) => warnings)),
];

export const runningTasks = ({ tasks }: Pick<ConnectorRow, "tasks">): string =>
  `${tasks.filter(({ state }) => state === "RUNNING").length} of ${tasks.length}`;

export const shortClass = (name: string): string => name.replace(/^(?:\w+\.)+(?=[A-Z])/, "");
