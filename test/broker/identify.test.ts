// test: a client can tell which broker it has reached. It reads that from the text of an error.
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { identify } from "../../client/cluster/advertised-address.ts";
import { Connection } from "../../client/connection/connection.ts";
import { parseBootstrap, readConnection } from "../../client/options/connection-options.ts";
import { Cluster } from "../../testing/index.ts";

it("a broker that is asked for another one's settings names itself", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const [address] = parseBootstrap(cluster.bootstrap);
  const connection = await Connection.open(
    realClientEnv(),
    address!,
    readConnection("test", cluster.connection),
  );
  const found = [await identify(connection, null, 1), await identify(connection, null, 2)];
  connection.close();
  expect(found).toEqual(["same", { kind: "otherBroker", id: 1 }]);
});
