// The sets of flags that many commands share, and which of them a command takes.
import { tmpdir } from "node:os";
import { Command } from "commander";
import { withBench } from "../../tools/cli/bench/options.ts";
import { withHttpAccess } from "../../tools/cli/options/http-access.ts";
import { withCluster } from "../../tools/cli/options/options.ts";
import { withRegistry } from "../../tools/cli/options/registry-flags.ts";
import { addSecurityFlags } from "../../tools/cli/options/security-flags.ts";

export interface Flag {
  /** Such as `--wait`. */
  readonly name: string;
  /** Such as `--wait <seconds>`. */
  readonly usage: string;
  /** With its choices, default and environment variable, as in the help. */
  readonly description: string;
}

export interface FlagSet {
  readonly heading: string;
  /** Markdown. */
  readonly about: string;
  readonly flags: readonly Flag[];
}

export interface CommandFlags {
  readonly own: readonly Flag[];
  /** `missing` has the names of the set's flags that the command does not take. */
  readonly shared: readonly { readonly set: FlagSet; readonly missing: readonly string[] }[];
}

function flagsOf(command: Command): Flag[] {
  const help = command.createHelp();
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => {
      const text = help.optionDescription(option).replace(JSON.stringify(tmpdir()), "the temporary folder");
      const description = option.mandatory ? `${text} (required)` : text;
      return { name: option.long ?? option.flags, usage: option.flags, description };
    });
}

function isAmong(flag: Flag, flags: readonly Flag[]): boolean {
  return flags.some(({ usage, description }) => usage === flag.usage && description === flag.description);
}

export function flagSets(): FlagSet[] {
  const addedBy = (add: (command: Command) => Command): Flag[] => flagsOf(add(new Command()));
  const security = addedBy(addSecurityFlags);
  return [
    {
      heading: "Connection",
      about: "These flags select the cluster that a command talks to, and the format of its output.",
      flags: addedBy(withCluster).filter((flag) => !isAmong(flag, security)),
    },
    {
      heading: "TLS and login",
      about:
        "These flags are for a [secured cluster](../../guide/security.md). They override the settings of\n" +
        "`--command-config`. None of them takes a secret, because other users can see a command line.",
      flags: security,
    },
    {
      heading: "HTTP access",
      about:
        "These flags give access to the [secured HTTP port](../../operate/security/http.md) of a broker\n" +
        "or a Connect worker.",
      flags: addedBy(withHttpAccess),
    },
    {
      heading: "Schema registry",
      about: "By default, a command uses the [brokers' own registry](../../operate/schema-registry.md).",
      flags: addedBy(withRegistry),
    },
    {
      heading: "Benchmarks",
      about: "[Benchmarking](../../operate/benchmarking.md) explains how to take a measurement.",
      flags: addedBy(withBench),
    },
  ];
}

/**
 * A command takes a set if it has most of the set's flags unchanged. A flag that it describes differently
 * counts as its own.
 */
export function commandFlags(command: Command, sets: readonly FlagSet[]): CommandFlags {
  const flags = flagsOf(command);
  const names = new Set(flags.map(({ name }) => name));
  const taken = sets.filter(
    (set) => set.flags.filter((flag) => isAmong(flag, flags)).length > set.flags.length / 2,
  );
  return {
    own: flags.filter((flag) => !taken.some((set) => isAmong(flag, set.flags))),
    shared: taken.map((set) => ({
      set,
      missing: set.flags.map(({ name }) => name).filter((name) => !names.has(name)),
    })),
  };
}
