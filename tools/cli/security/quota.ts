// `ottla quota list | set | delete`.
import type { Command } from "commander";
import {
  type Quota,
  type QuotaEntity,
  type QuotaKey,
  quotaEntityKey,
  quotaKeys,
} from "../../../proto/security/quota.ts";
import { entityForms, entityText, parseQuotaKey, takeEntity } from "../../operations/access/quota-text.ts";
import { type ConnectionFlags, withAdmin, withCluster, withReader } from "../options/options.ts";
import { parseBytes } from "../output/amounts.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { noteUnknownUser } from "./acl-changes.ts";

interface SetOptions extends ConnectionFlags {
  validateOnly?: boolean;
}

const units: Readonly<Record<QuotaKey, string>> = {
  producer_byte_rate: "bytes/s",
  consumer_byte_rate: "bytes/s",
  request_percentage: "% of a thread",
  controller_mutation_rate: "partitions/s",
  connection_creation_rate: "connections/s",
};

const quotasHelp = `\nQuotas, which each broker enforces separately:\n${quotaKeys
  .map((key) => `  ${key.padEnd(26)}${units[key]}`)
  .join("\n")}`;

export function addQuotaCommands(program: Command): void {
  const quota = program.command("quota").description("limit the rates of users, clients and addresses");
  withCluster(quota.command("list"))
    .description("list quotas")
    .argument("[entity...]", `only those of ${entityForms}`)
    .action(list);
  withCluster(quota.command("set"))
    .description("set quotas; the entity's other quotas stay")
    .argument("<entity-and-limits...>", `${entityForms}, then name=value for each quota`)
    .option("--validate-only", "validate the change without applying it")
    .addHelpText("after", quotasHelp)
    .action(set);
  withCluster(quota.command("delete"))
    .description("remove quotas, so that the defaults apply")
    .argument("<entity-and-names...>", `${entityForms}, then the quotas (default: all)`)
    .action(remove);
}

function entityAndRest(words: readonly string[]): { entity: QuotaEntity; rest: string[] } {
  const found = takeEntity(words);
  if (Object.keys(found.entity).length > 0) return found;
  throw new UsageError(`specify whom the quota is for: ${entityForms}`);
}

async function list(words: string[], options: ConnectionFlags): Promise<void> {
  const { entity, rest } = takeEntity(words);
  if (rest.length > 0) throw new UsageError(`"${rest[0]}" should be ${entityForms}`);
  const quotas = await withReader(options, (admin) => admin.describeQuotas(entity));
  if (options.json) return printJson(quotas);
  if (quotas.length === 0) return progress("no quotas");
  const rows = quotas
    .toSorted((one, other) => entityText(one.entity).localeCompare(entityText(other.entity)))
    .flatMap((quota) =>
      quotaKeys.flatMap((key) => {
        const limit = quota.limits[key];
        return limit === undefined ? [] : [[entityText(quota.entity), key, limit, units[key]]];
      }),
    );
  print(table(["for", "quota", "limit", "unit"], rows));
}

function parseLimit(word: string, entity: QuotaEntity): [QuotaKey, number] {
  const at = word.indexOf("=");
  if (at <= 0) throw new UsageError(`"${word}" should be name=value, or ${entityForms}`);
  const key = parseQuotaKey(word.slice(0, at), entity);
  const text = word.slice(at + 1);
  if (key.endsWith("_byte_rate")) {
    const bytes = parseBytes(text);
    if (bytes !== null) return [key, bytes];
    throw new UsageError(
      `${word}: it should be a positive number of bytes per second, such as 500000 or 20M`,
    );
  }
  const isWhole = key === "connection_creation_rate";
  if ((isWhole ? /^\d{1,9}$/ : /^\d{1,15}(\.\d+)?$/).test(text) && Number(text) > 0)
    return [key, Number(text)];
  throw new UsageError(`${word}: it should be a positive ${isWhole ? "whole " : ""}number (${units[key]})`);
}

async function set(words: string[], options: SetOptions): Promise<void> {
  const { entity, rest } = entityAndRest(words);
  if (rest.length === 0) throw new UsageError("specify a quota, such as producer_byte_rate=10M");
  const limits: Quota["limits"] = Object.fromEntries(rest.map((word) => parseLimit(word, entity)));
  const validateOnly = options.validateOnly ?? false;
  await withAdmin(options, async (admin) => {
    await admin.alterQuotas([{ entity, set: limits }], { validateOnly });
    if (typeof entity.user === "string") await noteUnknownUser(admin, entity.user);
  });
  const pairs = Object.entries(limits).map(([key, limit]) => `${key}=${limit}`);
  if (options.json) printJson({ entity, set: limits, validateOnly });
  else
    print(
      validateOnly ? "the change is valid" : visible(`set ${pairs.join(", ")} for ${entityText(entity)}`),
    );
}

async function remove(words: string[], options: ConnectionFlags): Promise<void> {
  const { entity, rest } = entityAndRest(words);
  const named = rest.length === 0 ? quotaKeys : rest.map((word) => parseQuotaKey(word, entity));
  await withAdmin(options, async (admin) => {
    const quotas = await admin.describeQuotas(entity);
    const own = quotas.find((quota) => quotaEntityKey(quota.entity) === quotaEntityKey(entity));
    const keys = [...new Set(named)].filter((key) => own?.limits[key] !== undefined);
    if (keys.length === 0)
      throw new ClusterFailure(`${entityText(entity)} has no ${rest.join(" or ") || "quota"}`);
    await admin.alterQuotas([{ entity, delete: keys }]);
    if (options.json) printJson({ entity, delete: keys });
    else print(visible(`removed ${keys.join(", ")} of ${entityText(entity)}`));
  });
}
