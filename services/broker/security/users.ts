// shell: DescribeUserScramCredentials and AlterUserScramCredentials. No response contains a salt or a key.
import { duplicatesOf } from "../../../base/duplicates.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../../proto/kafka/apis.ts";
import { scramMechanismOf } from "../../../proto/security/admin-codes.ts";
import { scramMechanismCodes } from "../../../proto/security/scram-credential.ts";
import type { BrokerDeps } from "../deps.ts";
import { commitChange } from "./commit-change.ts";

export function handleDescribeUsers(
  { metadata }: BrokerDeps,
  { users }: RequestOf<"DescribeUserScramCredentials">,
): ResponseOf<"DescribeUserScramCredentials"> {
  const { scramUsers } = metadata.image;
  // As in Kafka, an empty list also means all users.
  const names = users?.length ? users.map(({ name }) => name) : [...scramUsers.keys()].sort();
  const duplicates = duplicatesOf(names);
  const results = [...new Set(names)].map((user) => {
    const refuse = (errorCode: number, errorMessage: string) => {
      return { user, errorCode, errorMessage, credentialInfos: [] };
    };
    if (duplicates.has(user))
      return refuse(ErrorCode.DUPLICATE_RESOURCE, "the request names this user twice");
    const credentials = scramUsers.get(user);
    if (credentials === undefined) return refuse(ErrorCode.RESOURCE_NOT_FOUND, "there is no such user");
    const credentialInfos = [...credentials]
      .map(([mechanism, { iterations }]) => ({ mechanism: scramMechanismCodes[mechanism], iterations }))
      .sort((one, other) => one.mechanism - other.mechanism);
    return { user, errorCode: ErrorCode.NONE, errorMessage: null, credentialInfos };
  });
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, results };
}

export async function handleAlterUsers(
  deps: BrokerDeps,
  request: RequestOf<"AlterUserScramCredentials">,
  context: RequestContext,
): Promise<ResponseOf<"AlterUserScramCredentials">> {
  const before = deps.metadata.image.scramUsers;
  const { response, wasResent } = await commitChange(deps, apis.AlterUserScramCredentials, request, context);
  if (!wasResent) return response;
  // A credential that existed when the request arrived, and is now missing, was deleted by an earlier
  // attempt.
  const deleted = new Map(
    request.deletions.map(({ name, mechanism }) => [name, scramMechanismOf(mechanism)]),
  );
  for (const result of response.results) {
    const mechanism = deleted.get(result.user);
    const wasThere = mechanism !== undefined && before.get(result.user)?.has(mechanism);
    if (result.errorCode === ErrorCode.RESOURCE_NOT_FOUND && wasThere)
      Object.assign(result, { errorCode: ErrorCode.NONE, errorMessage: null });
  }
  return response;
}
