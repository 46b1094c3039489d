// The API of the Access page: users, ACLs and quotas. Passwords go to the cluster and nowhere else.
import { Hono } from "hono";
import { FormatError } from "../../../../base/formats/format-error.ts";
import type { Acl } from "../../../../client/index.ts";
import {
  aclOperationCodes,
  patternTypeCodes,
  permissionCodes,
  resourceTypeCodes,
} from "../../../../proto/security/acl.ts";
import { resourceText, wordOf } from "../../../../proto/security/acl-text.ts";
import { quotaKeys } from "../../../../proto/security/quota.ts";
import { roleHelp } from "../../../../proto/security/roles.ts";
import {
  aclsIfAny,
  changeAcls,
  mechanismsOf,
  readAuthorizerSettings,
} from "../../../operations/access/access-calls.ts";
import { checkUserName, parseAccessQuery } from "../../../operations/access/acl-checks.ts";
import { parseQuotaKey, takeEntity } from "../../../operations/access/quota-text.ts";
import { decisionLines, explainAccess } from "../../../operations/access/why.ts";
import { entityWords } from "../../commands/access.ts";
import type { ConsoleContext } from "../context.ts";
import {
  body,
  flag,
  list,
  nullable,
  object,
  oneOf,
  optional,
  query,
  refuse,
  type Shape,
  text,
  type ValueOf,
} from "../input.ts";
import { ProblemError } from "../problem.ts";
import { Source } from "../source.ts";
import { type Plan, Planner } from "./plans.ts";
import { readThrottled } from "./throttled.ts";

export interface AclRow {
  readonly acl: Acl;
  /** In the words of the command line. */
  readonly operation: string;
  readonly resource: string;
}

const keyOf = <T extends string>(codes: Readonly<Record<T, number>>) => oneOf(Object.keys(codes) as T[]);

/** Every field is required, because a filter without one would match more ACLs. */
const acl = object({
  principal: text(),
  host: text(),
  operation: keyOf(aclOperationCodes),
  permission: keyOf(permissionCodes),
  resourceType: keyOf(resourceTypeCodes),
  resourceName: text(),
  patternType: keyOf(patternTypeCodes),
});

const change = object({
  grant: optional(
    object({
      principal: text(),
      role: optional(text(2_000)),
      rule: optional(object({ operations: text(500), resource: text(), isDeny: flag })),
      host: text(100),
    }),
  ),
  revoke: optional(acl),
  deleteUser: optional(text()),
});

export type AccessChange = ValueOf<typeof change>;

const shown = object({ added: list(text(200_000)), removed: list(text(200_000)), acceptsLockOut: flag });
const entityName = optional(nullable(text()));
const entity = object({ user: entityName, clientId: entityName, ip: entityName });
const limit: Shape<number> = (value, place) =>
  typeof value === "number" && value > 0 && value < 1e15 ? value : refuse(place, "a positive number");

/** The parsers that the command line uses report a mistake as FormatError. */
async function parsing<T>(work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw error instanceof FormatError ? new ProblemError("invalid", error.message) : error;
  }
}

function planOf(planner: Planner, wanted: AccessChange): Promise<Plan> {
  if (Object.keys(wanted).length !== 1) refuse("change", "one of grant, revoke and deleteUser");
  const { grant, revoke, deleteUser } = wanted;
  return parsing(() =>
    grant ? planner.grant(grant) : revoke ? planner.revoke(revoke) : planner.deleteUser(deleteUser!),
  );
}

export function accessRoutes(context: ConsoleContext) {
  const planner = new Planner(context);
  const { admin } = planner;
  const users = new Source(async () =>
    (await admin.describeUsers()).map((user) => ({ ...user, isOwn: user.name === planner.ownUser })),
  );
  const acls = new Source(async (): Promise<AclRow[] | null> => {
    const found = await aclsIfAny(admin);
    return (
      found?.map((one) => ({ acl: one, operation: wordOf(one.operation), resource: resourceText(one) })) ??
      null
    );
  }, 2_500);
  const authorizer = new Source(() => readAuthorizerSettings(admin), 10_000);
  return new Hono()
    .get("/access/login", async (c) => c.json(await planner.login.read()))
    .get("/access/authorizer", async (c) => c.json(await authorizer.read()))
    .get("/access/users", async (c) => c.json(await users.read()))
    .get("/access/acls", async (c) => c.json(await acls.read()))
    .get("/access/roles", (c) => c.json(roleHelp.map(({ usage, about }) => ({ usage, about }))))
    .get("/access/why", query({ principal: text(), operation: text(100), resource: text() }), async (c) => {
      const { principal, operation, resource } = c.req.valid("query");
      const access = await parsing(() => parseAccessQuery(principal, operation, resource));
      const decision = explainAccess(access, await planner.acls(), await readAuthorizerSettings(admin));
      return c.json({
        isAllowed: decision.isAllowed,
        lines: [...decisionLines(access, decision), ...decision.notes],
      });
    })
    .post("/read/access/preview", body({ change }), async (c) =>
      c.json((await planOf(planner, c.req.valid("json").change)).preview),
    )
    .post("/access/apply", body({ change, shown }), async (c) => {
      const { change: wanted, shown: seen } = c.req.valid("json");
      const { acls: plan, preview } = await planOf(planner, wanted);
      if (JSON.stringify([preview.added, preview.removed]) !== JSON.stringify([seen.added, seen.removed]))
        throw new ProblemError("conflict", "The ACLs have changed since the preview. Check it again.");
      if (preview.lockOut !== null && !seen.acceptsLockOut)
        throw new ProblemError("conflict", preview.lockOut);
      try {
        await changeAcls(admin, plan);
        // The login goes last: after a failure, the user is still listed and can be deleted again.
        if (wanted.deleteUser !== undefined)
          await admin.alterUsers([{ name: wanted.deleteUser, delete: true }]);
      } finally {
        acls.outdate();
        users.outdate();
      }
      return c.json({});
    })
    .post(
      "/access/password",
      body({ name: text(), password: text(4_096), isNew: flag, acceptsLockOut: flag }),
      async (c) => {
        const { name, password, isNew, acceptsLockOut } = c.req.valid("json");
        if (!/^[^\0\r\n]+$/.test(password)) refuse("The password", "one line of text");
        if (isNew) await parsing(() => checkUserName(name));
        const mechanisms = await mechanismsOf(admin, name);
        if (isNew && mechanisms.length > 0) throw new ProblemError("conflict", "This user already exists.");
        if (!isNew && mechanisms.length === 0)
          throw new ProblemError("missing", "This user no longer exists.");
        if (name === planner.ownUser && !acceptsLockOut)
          throw new ProblemError("conflict", "The console logs in as this user, and would stop working.");
        await admin
          .alterUsers([{ name, password, ...(!isNew && { mechanisms }) }])
          .finally(() => users.outdate());
        return c.json({});
      },
    )
    .route("/", quotaRoutes(context, planner));
}

function quotaRoutes(context: ConsoleContext, { admin }: Planner) {
  const quotas = new Source(() => admin.describeQuotas());
  const throttled = new Source(async () => {
    // The metrics know no ACLs, so the names are only for a login that may see the quotas.
    await quotas.read();
    return await readThrottled(context);
  }, 2_500);
  const key = oneOf(quotaKeys);
  return new Hono()
    .get("/access/quotas", async (c) => c.json(await quotas.read()))
    .get("/access/throttled", async (c) => c.json(await throttled.read()))
    .post(
      "/access/quotas",
      body({ entity, set: list(object({ key, limit }), 5), remove: list(key, 5) }),
      async (c) => {
        const { entity: given, set, remove } = c.req.valid("json");
        const whom = given as Parameters<typeof entityWords>[0];
        if (Object.keys(whom).length === 0) refuse("entity", "a user, a client id or an IP address");
        // A quota that another tool has set for an odd name can still be removed.
        for (const one of set)
          await parsing(() => parseQuotaKey(one.key, takeEntity(entityWords(whom)).entity));
        const limits = Object.fromEntries(set.map((one) => [one.key, one.limit]));
        await admin
          .alterQuotas([{ entity: whom, set: limits, delete: remove }])
          .finally(() => quotas.outdate());
        return c.json({});
      },
    );
}
