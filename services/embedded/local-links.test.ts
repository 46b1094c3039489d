// test: links between brokers in one process: message order, closing, isolation, and links to ended brokers.
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Link } from "../../base/ports/links.ts";
import { createVirtualWorld, type VirtualWorld } from "../../base/virtual/world.ts";
import { BrokerLife } from "./broker-life.ts";
import { LocalNetwork } from "./local-links.ts";

class Peer {
  readonly events: string[] = [];
  constructor(link: Link) {
    link.start({
      onMessage: (message) => void this.events.push(Buffer.from(message).toString()),
      onClose: (error) => void this.events.push(error === null ? "closed" : `error: ${error.message}`),
    });
  }
}

/** Two machines with a virtual clock, so that waits take no time. */
class Fixture {
  readonly world: VirtualWorld = createVirtualWorld({ seed: 1 });
  readonly clock: Clock = this.world.addNode("clock").start().clock;
  readonly network = new LocalNetwork(this.clock);
  readonly a = this.life("a");
  readonly b = this.life("b");
  readonly accepted: { link: Link; peer: Peer }[] = [];

  life(name: string): BrokerLife {
    return new BrokerLife({ name, clock: this.clock, onHalt: () => {} });
  }

  listen(): void {
    this.network.linksOf(this.b).listen("raft", (link) => {
      this.accepted.push({ link, peer: new Peer(link) });
    });
  }

  open(): { link: Link; peer: Peer } {
    const link = this.network.linksOf(this.a).open("b", "raft", { timeoutMs: 1_000 });
    return { link, peer: new Peer(link) };
  }

  run(durationMs = 10): Promise<void> {
    return this.world.runFor(durationMs);
  }
}

const killed = { kind: "killed", reason: "it was killed" } as const;
const send = (link: Link, ...texts: string[]): void => {
  for (const text of texts) link.send(Buffer.from(text));
};

describe("links between embedded brokers", () => {
  it("carry messages both ways in order, never within the call", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    send(client.link, "one", "two");
    expect(fixture.accepted).toEqual([]);
    await fixture.run();
    const [server] = fixture.accepted;
    expect(server!.link.remote).toBe("a");
    send(server!.link, "three");
    send(client.link, "four");
    await fixture.run();
    expect(server!.peer.events).toEqual(["one", "two", "four"]);
    expect(client.peer.events).toEqual(["three"]);
  });

  it("deliver a single message that is larger than the limit of the queue", async () => {
    const fixture = new Fixture();
    const lengths: number[] = [];
    const onMessage = ({ length }: Uint8Array): void => void lengths.push(length);
    fixture.network.linksOf(fixture.b).listen("raft", (link) => link.start({ onMessage, onClose: () => {} }));
    const { link, peer } = fixture.open();
    const large = new Uint8Array(limits.peerStreamQueuedBytesMax + 1);
    expect([link.send(large), link.send(new Uint8Array(1))]).toEqual([true, true]);
    await fixture.run();
    expect([lengths, peer.events]).toEqual([[large.length, 1], []]);
  });

  it("end once at both ends, after all sent messages", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    send(client.link, "last");
    client.link.end();
    client.link.end();
    send(client.link, "too late");
    await fixture.run();
    expect(fixture.accepted[0]!.peer.events).toEqual(["last", "closed"]);
    expect(client.peer.events).toEqual(["closed"]);
  });

  it("are closed with an error at the other end by destroy", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    await fixture.run();
    fixture.accepted[0]!.link.destroy();
    await fixture.run();
    expect(fixture.accepted[0]!.peer.events).toEqual(["closed"]);
    expect(client.peer.events).toEqual(["error: the other end closed the link"]);
  });

  it("are refused where no machine listens, and time out where none accepts", async () => {
    const fixture = new Fixture();
    const refused = fixture.open();
    await fixture.run();
    expect(refused.peer.events).toEqual(["error: connect to b: nothing is listening there"]);
    fixture.listen();
    fixture.b.pause();
    const late = fixture.open();
    await fixture.run(999);
    expect(late.peer.events).toEqual([]);
    await fixture.run(10);
    expect(late.peer.events).toEqual(["error: connect to b: no answer within 1000 ms"]);
    fixture.b.resume();
    await fixture.run();
    expect(fixture.accepted).toEqual([]);
  });

  it("of a broker that ends are reset, and it gets no further messages", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    await fixture.run();
    send(client.link, "unheard");
    void fixture.b.end(killed);
    await fixture.run();
    expect(fixture.accepted[0]!.peer.events).toEqual([]);
    expect(client.peer.events).toEqual(["error: the other end closed the link"]);
    const again = fixture.open();
    await fixture.run();
    expect(again.peer.events).toEqual(["error: connect to b: nothing is listening there"]);
  });

  it("deliver messages after a short isolation", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    await fixture.run();
    fixture.network.setCutOff("b", true);
    send(client.link, "held");
    const opening = fixture.open();
    await fixture.run(900);
    expect(fixture.accepted[0]!.peer.events).toEqual([]);
    fixture.network.setCutOff("b", false);
    await fixture.run();
    expect(fixture.accepted[0]!.peer.events).toEqual(["held"]);
    expect(fixture.accepted).toHaveLength(2);
    expect(opening.peer.events).toEqual([]);
  });

  it("close after a long isolation, for the sender first", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    await fixture.run();
    fixture.network.setCutOff("a", true);
    send(client.link, "lost");
    await fixture.run(4_100);
    expect(client.peer.events).toEqual(["error: nothing that was sent was taken for 4000 ms"]);
    expect(fixture.accepted[0]!.peer.events).toEqual([]);
    fixture.network.setCutOff("a", false);
    await fixture.run();
    expect(fixture.accepted[0]!.peer.events.at(-1)).toMatch(/^error: /);
  });

  it("keep messages in order for a paused broker", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    await fixture.run();
    fixture.b.pause();
    send(client.link, "one", "two");
    await fixture.run(100);
    fixture.b.resume();
    send(client.link, "three");
    await fixture.run();
    expect(fixture.accepted[0]!.peer.events).toEqual(["one", "two", "three"]);
  });

  it("close when too many bytes wait", async () => {
    const fixture = new Fixture();
    fixture.listen();
    const client = fixture.open();
    await fixture.run();
    fixture.b.pause();
    const piece = Buffer.alloc(16 * 1024 * 1024);
    const took = Array.from({ length: 9 }, () => client.link.send(piece));
    expect(took).toEqual([...Array(8).fill(true), false]);
    await fixture.run();
    expect(client.peer.events[0]).toMatch(/closed|error/);
  });
});
