// core: AlterUserScramCredentials, and the bootstrap user. A request brings the salted password, which is
// enough to log in, so the metadata stores only the keys derived from it.
//
// Sources: KIP-554, KIP-900; Kafka, ScramControlManager
import { duplicatesOf } from "../../base/duplicates.ts";
import type { Hashes } from "../../base/ports/hashes.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { scramMechanismOf } from "../../proto/security/admin-codes.ts";
import { ScramKeys, scramIterations } from "../../proto/security/scram.ts";
import type { ScramCredential, ScramMechanism } from "../../proto/security/scram-credential.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { requiredVersion } from "../metadata/metadata-version.ts";
import type { NewRecord } from "../metadata/records.ts";
import { credentialRecord } from "../metadata/security-image.ts";
import { additionProblem, errorFields, lengthProblem, sizeProblem } from "./security-checks.ts";
import { type ApiError, type ControllerDecision, isApiError } from "./settings.ts";

type Request = RequestOf<"AlterUserScramCredentials">;

const saltedPasswordBytes: Readonly<Record<ScramMechanism, number>> = {
  "SCRAM-SHA-256": 32,
  "SCRAM-SHA-512": 64,
};
const saltBytesMax = 1_024;

export function decideAlterUsers(
  image: MetadataImage,
  { deletions, upsertions }: Request,
  hashes: Hashes,
): ControllerDecision<ResponseOf<"AlterUserScramCredentials">> {
  const names = [...deletions, ...upsertions].map(({ name }) => name);
  const tooMany = sizeProblem(names.length, "changes");
  const duplicates = duplicatesOf(names);
  const records: NewRecord[] = [];
  const problems = new Map<string, ApiError | null>();
  const decide = (name: string, change: () => NewRecord | ApiError): void => {
    const outcome = tooMany ?? (duplicates.has(name) ? changedTwice : change());
    problems.set(name, isApiError(outcome) ? outcome : null);
    if (!isApiError(outcome)) records.push(outcome);
  };
  for (const deletion of deletions) decide(deletion.name, () => deletionRecord(image, deletion));
  let count = image.scramUsers.size;
  for (const upsertion of upsertions) {
    const { name } = upsertion;
    const isNew = !image.scramUsers.has(name);
    decide(name, () => (isNew ? additionProblem(image, "users", count) : null) ?? upsert(upsertion, hashes));
    if (isNew && problems.get(name) === null) count++;
  }
  const results = [...problems].map(([user, problem]) => ({ user, ...errorFields(problem) }));
  return { records, reply: { throttleTimeMs: 0, results } };
}

const changedTwice: ApiError = {
  error: "DUPLICATE_RESOURCE",
  text: "a request can change a user only once; send one request for each mechanism",
};

function unacceptable(text: string): ApiError {
  return { error: "UNACCEPTABLE_CREDENTIAL", text };
}

function subjectOf(change: Request["deletions"][number]): { mechanism: ScramMechanism } | ApiError {
  if (change.name === "") return unacceptable("the user name is empty");
  const tooLong = lengthProblem("user name", change.name);
  if (tooLong !== null) return unacceptable(tooLong.text);
  const mechanism = scramMechanismOf(change.mechanism);
  if (mechanism !== undefined) return { mechanism };
  const text = `${change.mechanism} is not a SCRAM mechanism; use SCRAM-SHA-256 or SCRAM-SHA-512`;
  return { error: "UNSUPPORTED_SASL_MECHANISM", text };
}

function deletionRecord(image: MetadataImage, deletion: Request["deletions"][number]): NewRecord | ApiError {
  const subject = subjectOf(deletion);
  if (isApiError(subject)) return subject;
  const { name, mechanism } = deletion;
  if (image.scramUsers.get(name)?.has(subject.mechanism))
    return { type: "RemoveUserScramCredential", name, mechanism };
  return { error: "RESOURCE_NOT_FOUND", text: `the user has no ${subject.mechanism} credential` };
}

function upsert(upsertion: Request["upsertions"][number], hashes: Hashes): NewRecord | ApiError {
  const subject = subjectOf(upsertion);
  if (isApiError(subject)) return subject;
  const { mechanism } = subject;
  const { name, iterations, salt, saltedPassword } = upsertion;
  const { min, max } = scramIterations;
  if (iterations < min || iterations > max)
    return unacceptable(`the credential has ${iterations} iterations; it must have ${min} to ${max}`);
  if (salt.length === 0 || salt.length > saltBytesMax)
    return unacceptable(`the salt has ${salt.length} bytes; it must have 1 to ${saltBytesMax}`);
  const expected = saltedPasswordBytes[mechanism];
  if (saltedPassword.length !== expected)
    return unacceptable(`the salted password has ${saltedPassword.length} bytes; it must have ${expected}`);
  const credential = new ScramKeys(hashes, mechanism).credential(saltedPassword, salt, iterations);
  return credentialRecord(name, mechanism, credential);
}

// ---- The bootstrap user ----

export interface BootstrapUser {
  readonly name: string;
  readonly credentials: ReadonlyMap<ScramMechanism, ScramCredential>;
}

/**
 * Set when a cluster has had its bootstrap user. It is stored as a feature, because every release keeps
 * features that it does not know and no request can list or change them.
 */
const bootstrapMark = "ottla.bootstrap.user.created";

/**
 * Creates the user once in a cluster's life, so that a restart neither brings back a deleted user nor resets
 * a changed password. An existing user of that name is kept. `level` is the one that the records will follow.
 */
export function bootstrapRecords(
  image: MetadataImage,
  user: BootstrapUser | null,
  level: number,
): NewRecord[] {
  if (user === null || level < requiredVersion.security || image.features.has(bootstrapMark)) return [];
  const mark: NewRecord = { type: "FeatureLevel", name: bootstrapMark, featureLevel: 1 };
  if (image.scramUsers.has(user.name)) return [mark];
  return [mark, ...[...user.credentials].map((entry) => credentialRecord(user.name, ...entry))];
}
