// adapter: shows the `ottla` command that does the same as an action.
import type { ReactNode } from "react";
import { commandText, type OttlaCommand } from "../../commands/ottla-command.ts";
import { useSession } from "../api/session.ts";
import { CopyButton } from "./controls.tsx";

export type Commands = OttlaCommand | readonly OttlaCommand[];

export function Command({ command }: { command: Commands }): ReactNode {
  const { commandLine } = useSession();
  const text = [command]
    .flat()
    .map((one) => commandText(one, commandLine))
    .join("\n");
  return (
    <div className="command">
      <code>{text}</code>
      <CopyButton text={text} label="Copy the command" />
    </div>
  );
}
