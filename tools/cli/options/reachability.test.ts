// test: what a command learns about a cluster before it starts, on a virtual network: brokers that are down
// or paused, a missing controller, and the choice of a default bootstrap server.
import { describe, expect, it } from "vitest";
import { sleep } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { FakeCluster } from "../../../test/support/fakes/fake-cluster.ts";
import { problemsOf } from "../../operations/status/cluster-problems.ts";
import { checkReachability } from "../../operations/status/reachability.ts";
import { findBootstrap, waitForController } from "./wait-for-cluster.ts";

/** Three brokers that always report all three. `controller` is null while there is none. */
function setUp() {
  const state = { controller: 2 as number | null, fenced: [] as number[] };
  const cluster: FakeCluster = new FakeCluster({
    brokers: 3,
    more: {
      DescribeCluster: ({ body }) => ({
        clusterId: "fake",
        brokers: [1, 2, 3]
          .map((id) => ({ brokerId: id, host: `b${id}`, port: 9092, isFenced: state.fenced.includes(id) }))
          .filter(({ isFenced }) => !isFenced || body.includeFencedBrokers),
      }),
      // A real broker also waits some seconds for a controller before it answers.
      DescribeQuorum: async () => {
        const { clock } = cluster.client;
        for (let left = 50; left > 0 && state.controller === null; left--) await sleep(clock, 100);
        if (state.controller === null) return { errorCode: ErrorCode.REQUEST_TIMED_OUT };
        const partitions = [{ partitionIndex: 0, leaderId: state.controller }];
        return { topics: [{ topicName: "__cluster_metadata", partitions }] };
      },
    },
  });
  const ask = () => cluster.world.run(checkReachability(cluster.client, { bootstrap: cluster.bootstrap }));
  const contact = async (waitMs?: number): Promise<{ said: string; tookMs: number }> => {
    const beganMs = cluster.client.clock.monotonicMs();
    const done = waitForController(cluster.client, { bootstrap: cluster.bootstrap }, waitMs).then(
      () => "a controller",
      (error: Error) => error.message,
    );
    const said = await cluster.world.run(done);
    return { said, tookMs: cluster.client.clock.monotonicMs() - beganMs };
  };
  return { cluster, state, ask, contact };
}

describe("a cluster that is asked", () => {
  it("has its brokers and its controller, and no problem", async () => {
    const asked = await setUp().ask();
    expect(asked).toMatchObject({ clusterId: "fake", controller: 2 });
    expect(asked.brokers.map(({ id, address, noAnswer }) => [id, address, noAnswer])).toEqual(
      [1, 2, 3].map((id) => [id, `b${id}:9092`, null]),
    );
    expect(problemsOf(asked)).toEqual([]);
  });

  it("names brokers that are down, fenced or not, and those that only listen", async () => {
    const { cluster, state, ask } = setUp();
    state.fenced = [1];
    cluster.crash(1);
    cluster.crash(2);
    cluster.fault = ({ broker }) => (broker === 3 ? { kind: "silence", carriedOut: false } : null);
    cluster.start(2);
    state.controller = 2;
    expect(problemsOf(await ask())).toEqual([
      "broker 1 (b1:9092) does not answer: nothing listens there (ECONNREFUSED)",
      expect.stringMatching(
        /^broker 3 advertises b3:9092, .*: no answer within 3 s. If the broker is running/,
      ),
    ]);
  });

  it("says that a broker answers and is fenced", async () => {
    const { state, ask } = setUp();
    state.fenced = [3];
    expect(problemsOf(await ask())).toEqual([
      expect.stringContaining("broker 3 (b3:9092) answers, but is fenced: it leads no partitions"),
    ]);
  });

  it("says within seconds that no controller is active, and who is missing", async () => {
    const { cluster, state, ask, contact } = setUp();
    state.controller = null;
    for (const id of [1, 2]) cluster.crash(id);
    expect((await ask()).controller).toBe("none");
    const { said, tookMs } = await contact();
    expect(said).toMatch(/^no controller is active: .*; broker 1 \(b1:9092\) does not.*; broker 2 \(b2/);
    expect(tookMs).toBeLessThan(8_000);
  });

  it("is waited for while it elects a controller, and as long as --wait says", async () => {
    const { cluster, state, contact } = setUp();
    const electAfter = (ms: number): void => {
      state.controller = null;
      cluster.client.clock.after(ms, () => (state.controller = 1));
    };
    electAfter(3_000);
    expect((await contact()).said).toBe("a controller");
    electAfter(20_000);
    expect((await contact(30_000)).said).toBe("a controller");
  });

  it("may be one that does not report its controller", async () => {
    const cluster = new FakeCluster({ brokers: 1 });
    const asked = await cluster.world.run(
      checkReachability(cluster.client, { bootstrap: cluster.bootstrap }),
    );
    expect(asked.controller).toBe("unknown");
    await cluster.world.run(waitForController(cluster.client, { bootstrap: cluster.bootstrap }));
  });
});

describe("without --bootstrap, a command starts", () => {
  const find = ({ cluster }: ReturnType<typeof setUp>, hosts = ["b1", "b2", "b3"]) => {
    const servers = hosts.map((host) => ({ host, port: 9092 }));
    return cluster.world.run(findBootstrap(cluster.client, { bootstrap: cluster.bootstrap }, servers));
  };

  it("at the first server, and asks no other while that answers", async () => {
    const made = setUp();
    expect(await find(made)).toBe("b1:9092");
    expect(new Set(made.cluster.requests.map(({ broker }) => broker))).toEqual(new Set([1]));
  });

  it("at the others of its cluster when that is down or paused", async () => {
    const made = setUp();
    made.cluster.fault = ({ broker }) => (broker === 1 ? { kind: "silence", carriedOut: false } : null);
    expect(await find(made)).toBe("b2:9092,b3:9092");
    made.cluster.crash(1);
    made.state.fenced = [1];
    expect(await find(made)).toBe("b2:9092,b3:9092");
  });

  it("at the first server when another cluster has the others' ports, or nobody answers", async () => {
    const made = setUp();
    expect(await find(made, ["gone", "b2", "b3"])).toBe("gone:9092");
    for (const id of [1, 2, 3]) made.cluster.crash(id);
    expect(await find(made)).toBe("b1:9092");
  });
});
