// test: when a broker probes a peer from which it copies nothing.
import { expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { type BrokerImage, emptyImage } from "../../cluster/metadata/image.ts";
import { unaryMethods } from "../../proto/peer/codec.ts";
import type { PeerCaller } from "../../proto/peer/peer-api.ts";
import { PeerReachability } from "./peer-reachability.ts";

it.for([null, "ETIMEDOUT"])(
  "probes a peer once a call to it has failed; the probe ends with %s",
  async (error) => {
    const { world, env } = virtualEnv({ seed: 1 });
    const peer = { id: 2, epoch: 1, fenced: false, peerHost: "n2", peerPort: 1 } as BrokerImage;
    let probes = 0;
    const reachability = new PeerReachability({
      ...env,
      nodeId: 1,
      image: () => ({ ...emptyImage, brokers: new Map([[2, peer]]) }),
      hasController: () => true,
      cannotPullFrom: () => false,
      probe: async () => (++probes === 1 ? null : error),
      onChange: () => {},
    });
    await world.runFor(60_000);
    expect([probes, reachability.unreachableIds]).toEqual([1, []]);
    const caller = unaryMethods(() => Promise.reject(new Error("no response"))) as PeerCaller;
    const call = reachability.watch(2, caller).addTxnPartitions({} as never, { timeoutMs: 1 });
    await expect(call).rejects.toThrow("no response");
    await world.runFor(3_000);
    expect(reachability.unreachableIds).toEqual(error === null ? [] : [2]);
    expect(probes === 2).toBe(error === null);
    reachability.stop();
  },
);
