// Makes every command that can delete, overwrite or revoke something name its cluster before it acts. With
// profiles and variables, the command line alone does not show that.
import type { Command } from "commander";
import { visible } from "../output/visible.ts";

/** Besides all commands with --execute. */
export const destructiveCommands: readonly string[] = [
  ...["topic delete", "topic delete-records", "topic alter", "config set", "config delete"],
  ...["group delete", "group delete-offsets", "group remove-members", "schemas import"],
  ...["cluster elect-leaders", "cluster remove-voter", "cluster upgrade", "cluster downgrade"],
  ...["broker drain", "broker remove", "user password", "user delete", "acl remove", "acl apply"],
  ...["quota set", "quota delete", "connect delete", "connect apply"],
];

/** These commands are destructive only with one of these flags. */
const destructiveFlags: Readonly<Record<string, readonly string[]>> = {
  "schemas config": ["compatibility", "policy", "mode"],
  "acl add": ["deny"],
  demo: ["remove"],
};

/** `name` is the command's path, such as "topic delete". */
export function announceIfDestructive(command: Command, name: string): void {
  const isAlways =
    destructiveCommands.includes(name) || command.options.some(({ long }) => long === "--execute");
  if (!isAlways && destructiveFlags[name] === undefined) return;
  command.hook("preAction", () => {
    if (!isAlways && destructiveFlags[name]!.every((flag) => command.getOptionValue(flag) === undefined))
      return;
    const target = targetOf(command);
    if (target !== null) command.configureOutput().writeErr?.(`${visible(target)}\n`);
  });
}

function targetOf(command: Command): string | null {
  const { bootstrap, profile, schemaRegistry, url } = command.opts();
  const withoutLogins = (urls: string): string => urls.replace(/\/\/[^/]*@/g, "//");
  const origin = (flag: string): string =>
    profile !== undefined && command.getOptionValueSource(flag) === "config" ? ` (profile ${profile})` : "";
  if (schemaRegistry) return `schema registry: ${withoutLogins(schemaRegistry)}${origin("schemaRegistry")}`;
  if (bootstrap) return `cluster: ${withoutLogins(bootstrap)}${origin("bootstrap")}`;
  return url ? `Connect worker: ${withoutLogins(url)}` : null;
}
