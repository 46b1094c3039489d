// shell: admin calls about SCRAM users. Passwords are salted here and are never sent.
import { duplicatesOf } from "../../base/duplicates.ts";
import { compareText } from "../../base/text.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis, type RequestOf } from "../../proto/kafka/apis.ts";
import { scramMechanismOf } from "../../proto/security/admin-codes.ts";
import { ScramKeys, scramIterations } from "../../proto/security/scram.ts";
import { type ScramMechanism, scramMechanismCodes } from "../../proto/security/scram-credential.ts";
import { brokerError, ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { checkFields, inRequests } from "./security-input.ts";

export interface UserDescription {
  readonly name: string;
  readonly credentials: readonly { readonly mechanism: ScramMechanism; readonly iterations: number }[];
}

/** Creates a user or sets its password, or deletes it. */
export type UserChange =
  | {
      readonly name: string;
      readonly password: string;
      /**
       * A mechanism that is left out keeps its previous password, if it has one.
       * @default both mechanisms
       */
      readonly mechanisms?: readonly ScramMechanism[];
      /**
       * From 4,096 to 16,384.
       * @default 4096
       */
      readonly iterations?: number;
    }
  | {
      readonly name: string;
      readonly delete: true;
      /** @default all that the user has */
      readonly mechanisms?: readonly ScramMechanism[];
    };

type Request = RequestOf<"AlterUserScramCredentials">;

const allMechanisms = Object.keys(scramMechanismCodes) as ScramMechanism[];
const saltBytes = 32;

export async function describeUsers(
  calls: AdminCalls,
  names: readonly string[] | undefined,
): Promise<UserDescription[]> {
  const what = "describe users";
  if (names !== undefined && !(Array.isArray(names) && names.every((name) => typeof name === "string")))
    throw new ClientError("INVALID_OPTION", `${what}: the names should be an array of strings`);
  // To a broker, an empty list means all users.
  if (names?.length === 0) return [];
  // Null also means all users, but Apache Kafka never responds to such a request if it denies it.
  const users = [...new Set(names)].map((name) => ({ name }));
  return await calls.retry(what, async () => {
    const response = await calls.toController(apis.DescribeUserScramCredentials, { users });
    const found = response.results.filter(({ errorCode }) => errorCode !== ErrorCode.RESOURCE_NOT_FOUND);
    const refused = [response, ...found].find(({ errorCode }) => errorCode !== ErrorCode.NONE);
    if (refused !== undefined) throw brokerError(what, refused.errorCode, refused.errorMessage);
    const described = found.map(({ user, credentialInfos }) => ({
      name: user,
      credentials: credentialInfos
        .flatMap(({ mechanism: code, iterations }) => {
          const mechanism = scramMechanismOf(code);
          return mechanism === undefined ? [] : { mechanism, iterations };
        })
        .sort((one, other) => compareText(one.mechanism, other.mechanism)),
    }));
    return described.sort((one, other) => compareText(one.name, other.name));
  });
}

export async function alterUsers(calls: AdminCalls, changes: readonly UserChange[]): Promise<void> {
  for (const change of changes) checkChange(change);
  const [twice] = duplicatesOf(changes.map(({ name }) => name));
  if (twice !== undefined)
    throw new ClientError("INVALID_OPTION", `alter users: ${quote(twice)} is given twice`);
  const deleted = new Set<string>();
  // A request can change only one credential of each user. This client's own mechanism comes last, because
  // changing its own credential can lock it out, which would leave the other one as it was.
  const isOwnFirst = calls.settings.sasl?.mechanism.toUpperCase() === allMechanisms[0];
  for (const mechanism of isOwnFirst ? allMechanisms.toReversed() : allMechanisms) {
    const concerned = changes.filter(({ mechanisms = allMechanisms }) => mechanisms.includes(mechanism));
    for (const some of inRequests(concerned))
      for (const name of await alterCredentials(calls, some, mechanism)) deleted.add(name);
  }
  const missing = changes.find((change) => "delete" in change && !deleted.has(change.name));
  if (missing === undefined) return;
  const text = `there is no such user${missing.mechanisms ? ` for ${missing.mechanisms.join(" or ")}` : ""}`;
  throw brokerError(`delete user ${quote(missing.name)}`, ErrorCode.RESOURCE_NOT_FOUND, text);
}

/** Resolves with the users whose credential was deleted. */
async function alterCredentials(
  calls: AdminCalls,
  changes: readonly UserChange[],
  mechanism: ScramMechanism,
): Promise<string[]> {
  const keys = new ScramKeys(calls.hashes, mechanism);
  const body: Request = { deletions: [], upsertions: [] };
  for (const change of changes) {
    const subject = { name: change.name, mechanism: scramMechanismCodes[mechanism] };
    if ("delete" in change) {
      body.deletions.push(subject);
      continue;
    }
    const { password, iterations = scramIterations.min } = change;
    const salt = calls.random.bytes(saltBytes);
    const saltedPassword = await keys.saltPassword(password, salt, iterations);
    body.upsertions.push({ ...subject, iterations, salt, saltedPassword });
  }
  return await calls.retry("alter users", async (retries) => {
    const { results } = await calls.toController(apis.AlterUserScramCredentials, body);
    const missing = new Set<string>();
    for (const { user, errorCode, errorMessage } of results) {
      if (errorCode === ErrorCode.RESOURCE_NOT_FOUND) missing.add(user);
      else if (errorCode !== ErrorCode.NONE)
        throw brokerError(`alter user ${quote(user)}`, errorCode, errorMessage);
    }
    // In a retry, an earlier attempt whose response was lost may have deleted them.
    return body.deletions.map(({ name }) => name).filter((name) => retries > 0 || !missing.has(name));
  });
}

function checkChange(change: UserChange): void {
  const isDeletion = typeof change === "object" && change !== null && "delete" in change;
  const fields = ["name", "mechanisms", ...(isDeletion ? ["delete"] : ["password", "iterations"])];
  checkFields("alter users: a change", change, fields);
  const { name, mechanisms = allMechanisms } = change;
  const refuse = (text: string): never => {
    throw new ClientError("INVALID_OPTION", `alter user ${quote(name)}: ${text}`);
  };
  if (typeof name !== "string" || name === "") refuse("name should be a string that is not empty");
  if (
    !Array.isArray(mechanisms) ||
    mechanisms.length === 0 ||
    mechanisms.some((one) => !allMechanisms.includes(one))
  )
    refuse(`mechanisms should list ${allMechanisms.join(", ")} or both`);
  if ("delete" in change) {
    if (change.delete !== true) refuse("delete should be true, or be left out");
    return;
  }
  const { min, max } = scramIterations;
  const { password, iterations = min } = change;
  if (typeof password !== "string" || password === "")
    refuse("password should be a string that is not empty");
  if (!Number.isInteger(iterations) || iterations < min || iterations > max)
    refuse(`iterations is ${quote(iterations)}; it should be a whole number from ${min} to ${max}`);
}
