// test: a cluster in containers, which tests can kill, freeze, cut off, and start again with or without its
// disks.
import { getContainerRuntimeClient } from "testcontainers";
import { expect, vi } from "vitest";
import { Admin } from "../../client/index.ts";
import { OttlaContainer, type StartedOttlaContainer } from "../../testing/testcontainers/index.ts";

const timeoutMs = 60_000;

export class ContainerCluster implements AsyncDisposable {
  readonly admin: Admin;
  readonly bootstrap: string;
  readonly #started: StartedOttlaContainer;

  private constructor(started: StartedOttlaContainer) {
    this.#started = started;
    this.bootstrap = started.getBootstrapServers();
    this.admin = new Admin({ bootstrap: this.bootstrap });
  }

  static async start(environment: Readonly<Record<string, string>> = {}): Promise<ContainerCluster> {
    const container = new OttlaContainer().withBrokers(3).withEnvironment({ ...environment });
    return new ContainerCluster(await container.withStartupTimeout(timeoutMs).start());
  }

  // ---- Faults ----

  async kill(id: number): Promise<void> {
    await (await this.#container(id)).kill();
  }

  /** Starts a killed or stopped broker with its disk. */
  async startAgain(id: number): Promise<void> {
    await (await this.#container(id)).start();
  }

  /** Sends SIGTERM, and SIGKILL after 20 s. */
  async stop(id: number): Promise<void> {
    await (await this.#container(id)).stop({ t: 20 });
  }

  /** With cgroups version 1 a freeze may fail while a process starts in the container, so it is retried. */
  async pause(id: number): Promise<void> {
    const container = await this.#container(id);
    await vi.waitFor(() => container.pause(), { timeout: timeoutMs });
  }

  async unpause(id: number): Promise<void> {
    await (await this.#container(id)).unpause();
  }

  /** Drops all packets, without closing connections. Returns the function that connects the broker again. */
  async cutOff(id: number): Promise<() => Promise<void>> {
    const { container } = await getContainerRuntimeClient();
    const { NetworkSettings, Id } = await (await this.#container(id)).inspect();
    const [[name, settings] = ["", undefined], ...more] = Object.entries(NetworkSettings.Networks);
    if (more.length > 0) throw new Error(`broker ${id} is in more networks than ${name}`);
    const network = container.dockerode.getNetwork(name);
    await network.disconnect({ Container: Id });
    const EndpointConfig = { Aliases: settings?.Aliases ?? [] };
    return async () => void (await network.connect({ Container: Id, EndpointConfig }));
  }

  /** Empties the volume of a stopped broker. */
  async loseVolume(id: number): Promise<void> {
    const { container } = await getContainerRuntimeClient();
    const { Id, Image } = await (await this.#container(id)).inspect();
    const emptying = await container.dockerode.createContainer({
      Image,
      Entrypoint: ["sh", "-c", "find /var/lib/ottla -mindepth 1 -delete"],
      HostConfig: { VolumesFrom: [Id] },
    });
    try {
      await emptying.start();
      const { StatusCode } = await emptying.wait();
      if (StatusCode !== 0) throw new Error(`the volume of broker ${id} could not be emptied`);
    } finally {
      await emptying.remove({ force: true });
    }
  }

  // ---- State of the cluster ----

  async partition(topic: string): Promise<{ leader: number; isr: readonly number[] }> {
    return (await this.admin.describeTopics([topic]))[0]!.partitions[0]!;
  }

  async controllerId(): Promise<number> {
    return (await this.admin.describeQuorum()).leaderId;
  }

  /** Resolves when the broker is ready. */
  async ready(id: number): Promise<void> {
    const broker = this.#started.getBrokers()[id - 1]!;
    const url = `http://${broker.getHost()}:${broker.getMappedPort(8080)}/readyz`;
    await vi.waitFor(
      async () => {
        const response = await fetch(url, { signal: AbortSignal.timeout(1_000) });
        expect(response.ok, `broker ${id}: ${await response.text()}`).toBe(true);
      },
      { timeout: timeoutMs },
    );
  }

  /** Resolves when the broker is one of three voters and has fetched from the metadata log. */
  async votes(id: number): Promise<void> {
    await vi.waitFor(
      async () => {
        const { voters, observers } = await this.admin.describeQuorum();
        const isVoter = voters.some((voter) => voter.id === id && voter.logEndOffset >= 0);
        expect(isVoter && voters.length === 3, JSON.stringify({ voters, observers })).toBe(true);
      },
      { timeout: timeoutMs },
    );
  }

  /** Resolves when the topic's first partition has so many in-sync replicas. */
  async inSync(topic: string, replicas: number): Promise<void> {
    const check = async () => {
      const { leader, isr } = await this.partition(topic);
      expect(leader >= 0 && isr.length === replicas, `${topic}: leader ${leader}, in sync ${isr}`).toBe(true);
    };
    await vi.waitFor(check, { timeout: timeoutMs }).catch(async (error: Error) => {
      const logs = await Promise.all(
        this.#started.getBrokers().map((_, at) => this.log(at + 1).catch(String)),
      );
      throw new Error(`${error.message}\n${logs.join("\n----\n")}`);
    });
  }

  /** The size of the broker's replica of the topic's first partition. */
  async bytesOf(topic: string, id: number): Promise<number> {
    const dirs = await this.admin.describeLogDirs([id]);
    const replicas = dirs.flatMap((dir) => dir.replicas).filter((one) => one.topic === topic);
    return replicas[0]?.sizeBytes ?? 0;
  }

  /** The end of the broker's log, for error messages. */
  async log(id: number): Promise<string> {
    return String(await (await this.#container(id)).logs({ stdout: true, stderr: true, tail: 100 }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.admin.close();
    await this.#started.stop();
  }

  async #container(id: number) {
    const { container } = await getContainerRuntimeClient();
    return container.getById(this.#started.getBrokers()[id - 1]!.getId());
  }
}
