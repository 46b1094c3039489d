// Shows the `ottla` command that does the same as an action.
import type { ReactNode } from "react";
import { commandText, type OttlaCommand } from "../../commands/ottla-command.ts";
import { useSession } from "../api/session.ts";
import { CopyButton } from "./controls.tsx";

export type Commands = OttlaCommand | readonly OttlaCommand[];

/** Browsers break lines after hyphens, which would make `--topic` look like `-- topic`. */
function withWholeFlags(text: string): ReactNode[] {
  const parts = text.split(/(?<= )(--[a-z-]{1,24})(?= |$)/m);
  // biome-ignore lint/suspicious/noArrayIndexKey: the parts have no other identity.
  return parts.map((part, at) => (at % 2 === 0 ? part : <span key={at}>{part}</span>));
}

export function Command({ command }: { command: Commands }): ReactNode {
  const { commandLine } = useSession();
  const text = [command]
    .flat()
    .map((one) => commandText(one, commandLine))
    .join("\n");
  return (
    <div className="command">
      <code>{withWholeFlags(text)}</code>
      <CopyButton text={text} label="Copy the command" />
    </div>
  );
}
