// test: `ottla user`, `acl` and `quota` refuse wrong input before they contact a cluster.
import { expect, it } from "vitest";
import { runMain } from "../../../test/support/commands/run-main.ts";
import { unusedServer } from "../../../test/support/commands/unused-server.ts";

it.each([
  ["user add *", "cannot be the name of a user"],
  ["user add bob --role consumr:a", "did you mean consumer?"],
  ["user add bob --ask-password", "needs a terminal"],
  ["user add bob --new-password-env OTTLA_NO_SUCH_VARIABLE", "--new-password-env is not set"],
  ["user add bob --new-password-file no-such-file", "cannot read the file (ENOENT)"],
  ["user add bob --new-password-file -", "must be one line"],
  ["user add bob --new-password-file - --ask-password", "cannot be used with"],
  ["acl add bob", "specify operations and a resource"],
  ["acl add bob read", "specify operations and a resource"],
  ["acl add bob read orders", "is not a resource"],
  ["acl add user:bob read topic:a", "can never match: principals are case-sensitive"],
  ["acl add bob read topic:a*b", "can never match"],
  ["acl add bob read topic:a --host db-1", "one IP address"],
  ["acl add bob --role observer --deny", "cannot be combined"],
  ["acl remove bob", "specify operations and a resource"],
  ["acl remove bob read topic:a --all", "--all takes only a principal"],
  ["acl apply no-such-file", "no-such-file"],
  ["acl why bob read topic:a*", "is a pattern"],
  ["acl why bob all topic:a", "one operation"],
  ["acl learn bob --log no-such-file", "--log no-such-file"],
  ["acl learn --log - --execute", "--execute needs a principal"],
  ["quota set bob producer_byte_rate=1M", "specify whom the quota is for"],
  ["quota set user:bob", "specify a quota"],
  ["quota set user:* producer_byte_rate=1M", "use default-user"],
  ["quota set user:a user:b producer_byte_rate=1M", "only one user"],
  ["quota set user:bob producer_rate=1M", "did you mean producer_byte_rate?"],
  ["quota set user:bob producer_byte_rate=0", "a positive number of bytes"],
  ["quota set user:bob request_percentage=", "a positive number"],
  ["quota set user:bob connection_creation_rate=1", "only to IP addresses"],
  ["quota set default-ip connection_creation_rate=1.5", "a positive whole number"],
  ["quota set user:bob ip:10.0.0.7 producer_byte_rate=1M", "cannot also name a user"],
  ["quota list bob", "should be user:NAME"],
])("ottla %s", async (line, message) => {
  await using server = await unusedServer();
  const input = [Buffer.from("two\nlines\n")];
  const { code, out, err } = await runMain(line.split(" "), { input });
  expect(err).toContain(message);
  expect([code, out, server.connections()]).toEqual([2, "", 0]);
});
