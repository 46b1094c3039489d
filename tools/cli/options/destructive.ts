// Makes every command that can delete, overwrite or revoke something name its cluster before it acts. With
// profiles and variables, the command line alone does not show that.
import type { Command, OptionValues } from "commander";
import { visible } from "../output/visible.ts";

/** Besides all commands with --execute. */
export const destructiveCommands: readonly string[] = [
  ...["topic delete", "topic delete-records", "topic alter", "config set", "config delete"],
  ...["group delete", "group delete-offsets", "group remove-members", "schemas import"],
  ...["cluster elect-leaders", "cluster remove-voter", "cluster upgrade", "cluster downgrade"],
  ...["broker drain", "broker remove", "user password", "user delete", "acl remove", "acl apply"],
  ...["quota set", "quota delete", "connect delete", "connect apply"],
];

/** `name` is the command's path, such as "topic delete". */
export function announceIfDestructive(command: Command, name: string): void {
  if (!destructiveCommands.includes(name) && !command.options.some(({ long }) => long === "--execute"))
    return;
  command.hook("preAction", () => {
    const target = targetOf(command.opts());
    if (target !== null) command.configureOutput().writeErr?.(`${visible(target)}\n`);
  });
}

function targetOf({ bootstrap, profile, schemaRegistry, url }: OptionValues): string | null {
  const withoutLogins = (urls: string): string => urls.replace(/\/\/[^/]*@/g, "//");
  const ofProfile = profile === undefined ? "" : ` (profile ${profile})`;
  if (schemaRegistry) return `schema registry: ${withoutLogins(schemaRegistry)}${ofProfile}`;
  if (bootstrap) return `cluster: ${withoutLogins(bootstrap)}${ofProfile}`;
  return url ? `Connect worker: ${withoutLogins(url)}` : null;
}
