// A process with group members. They join and leave on request, and report which partitions they get and
// read. It is a separate process so that it can be killed, and so that its CPU time is measured separately.
import { Consumer, type TopicPartition } from "../../../client/index.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { MemberCommand, MemberEvent, MemberSetup } from "./members.ts";

const members: Member[] = [];

function send(event: MemberEvent): void {
  if (process.connected) process.send?.(event);
}

function fail(error: unknown): void {
  send({ event: "failed", failed: error instanceof Error ? error.message : String(error) });
}

async function handle(message: MemberCommand): Promise<void> {
  switch (message.command) {
    case "join": {
      const joining = message.members.map((name) => new Member(name, message.setup));
      members.push(...joining);
      send({ event: "joining", atMs: systemMonotonicMs() });
      await Promise.all(joining.map((member) => member.join()));
      return;
    }
    case "leave": {
      const atMs = systemMonotonicMs();
      await Promise.all(members.splice(0).map((member) => member.leave()));
      return send({ event: "left", atMs });
    }
    case "count": {
      const { user, system } = process.cpuUsage();
      const records = members.reduce((sum, member) => sum + member.records, 0);
      const bytes = members.reduce((sum, member) => sum + member.bytes, 0);
      send({
        event: "counted",
        records,
        bytes,
        cpuSeconds: (user + system) / 1e6,
        atMs: systemMonotonicMs(),
      });
    }
  }
}

process.once("disconnect", () => process.exit(1));
process.on("message", (message: MemberCommand) => void handle(message).catch(fail));
send({ event: "ready" });

class Member {
  records = 0;
  bytes = 0;
  readonly #name: string;
  readonly #setup: MemberSetup;
  readonly #consumer: Consumer;
  /** Partitions of which a record was delivered since they were assigned. */
  readonly #seen = new Set<number>();
  #fresh: { partitions: number[]; atMs: number } | null = null;
  #isLeaving = false;

  constructor(name: string, setup: MemberSetup) {
    const { connection, groupId, protocol, sessionTimeoutMs } = setup;
    this.#name = name;
    this.#setup = setup;
    this.#consumer = new Consumer({
      ...connection,
      groupId,
      groupProtocol: protocol === "consumer" ? "consumer" : "classic",
      assignors: protocol === "cooperative" ? ["cooperativeSticky"] : null,
      ...(protocol === "consumer" ? {} : { sessionTimeoutMs }),
      autoCommit: false,
      offsetReset: "earliest",
      onAssigned: (assigned) => this.#onAssigned(assigned),
      onRevoked: (revoked) => this.#onRevoked(revoked),
      onLost: (lost) => this.#onRevoked(lost),
    });
  }

  async join(): Promise<void> {
    await this.#consumer.subscribe([this.#setup.topic]);
    this.#read().catch((error: unknown) => this.#isLeaving || fail(error));
  }

  async leave(): Promise<void> {
    this.#isLeaving = true;
    await this.#consumer.close();
  }

  async #read(): Promise<void> {
    const { topic, isEndless } = this.#setup;
    for await (const { partition, records, nextOffset, highWatermark } of this.#consumer.batches()) {
      this.records += records.length;
      for (const { value } of records) this.bytes += value?.length ?? 0;
      if (!this.#seen.has(partition)) this.#onFirstRecord(partition);
      if (isEndless && nextOffset >= highWatermark) {
        // Fails if the partition was taken away in the meantime.
        await this.#consumer.seek({ topic, partition }, { offset: 0 }).catch(() => undefined);
      }
    }
  }

  #onFirstRecord(partition: number): void {
    this.#seen.add(partition);
    const atMs = systemMonotonicMs();
    if (this.#fresh === null) {
      this.#fresh = { partitions: [], atMs };
      setImmediate(() => this.#flush());
    }
    this.#fresh.partitions.push(partition);
    this.#fresh.atMs = atMs;
  }

  #flush(): void {
    const fresh = this.#fresh;
    this.#fresh = null;
    if (fresh !== null) send({ event: "delivered", member: this.#name, ...fresh });
  }

  #onAssigned(assigned: readonly TopicPartition[]): void {
    const partitions = assigned.map(({ partition }) => partition);
    for (const partition of partitions) this.#seen.delete(partition);
    send({ event: "owned", member: this.#name, partitions, atMs: systemMonotonicMs() });
  }

  #onRevoked(revoked: readonly TopicPartition[]): void {
    // Report the records that were delivered from these partitions before the partitions themselves.
    this.#flush();
    const partitions = revoked.map(({ partition }) => partition);
    send({ event: "gone", member: this.#name, partitions, atMs: systemMonotonicMs() });
  }
}
