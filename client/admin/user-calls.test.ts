// test: what the admin client sends when it changes users.
import { expect, it } from "vitest";
import { blockingHashes } from "../../base/real/hashes.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import { ScramKeys } from "../../proto/security/scram.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { alterUsers } from "./user-calls.ts";

type Request = RequestOf<"AlterUserScramCredentials">;

function setUp(options: { ownMechanism?: string; errorCode?: number; retries?: number } = {}) {
  const { ownMechanism, errorCode = ErrorCode.NONE, retries = 0 } = options;
  const sent: Request[] = [];
  const calls = {
    hashes: blockingHashes,
    random: new SeededRandom(1),
    settings: { sasl: ownMechanism === undefined ? null : { mechanism: ownMechanism } },
    retry: (_: string, attempt: (retries: number) => Promise<unknown>) => attempt(retries),
    toController: async (_: unknown, request: Request) => {
      sent.push(request);
      return { results: [{ user: "alice", errorCode, errorMessage: null }] };
    },
  };
  return { sent, calls: calls as unknown as AdminCalls };
}

it("a password is sent only salted, with a new salt for each mechanism", async () => {
  const { sent, calls } = setUp();
  await alterUsers(calls, [{ name: "alice", password: "secret", iterations: 5_000 }]);
  const [first, second] = sent.map(({ upsertions }) => upsertions[0]!);
  expect(first!.salt).not.toEqual(second!.salt);
  const keys = new ScramKeys(blockingHashes, "SCRAM-SHA-512");
  expect(second!.saltedPassword).toEqual(await keys.saltPassword("secret", second!.salt, 5_000));
});

it.each([
  ["scram-sha-256", [2, 1]],
  ["scram-sha-512", [1, 2]],
])("a client that logs in with %s deletes that credential last", async (ownMechanism, order) => {
  const { sent, calls } = setUp({ ownMechanism });
  await alterUsers(calls, [{ name: "alice", delete: true }]);
  expect(sent.map(({ deletions }) => deletions[0]!.mechanism)).toEqual(order);
});

it("deleting a missing user fails, unless an earlier attempt may have deleted it", async () => {
  const errorCode = ErrorCode.RESOURCE_NOT_FOUND;
  const deletion = [{ name: "alice", delete: true }] as const;
  await expect(alterUsers(setUp({ errorCode }).calls, deletion)).rejects.toMatchObject({ code: errorCode });
  await expect(alterUsers(setUp({ errorCode, retries: 1 }).calls, deletion)).resolves.toBeUndefined();
});
