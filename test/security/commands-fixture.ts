// test: a secured cluster with an audit log, which tests administer with the command line.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { Cluster, type Settings } from "../../testing/index.ts";
import { clientProperties } from "../../tools/cli/security/client-properties.ts";
import { accessInLine } from "../../tools/operations/access/learn.ts";
import { type MainEnd, runMain } from "../support/commands/run-main.ts";

export type Login = ReturnType<CommandsFixture["connectionAs"]>;

export class CommandsFixture {
  readonly cluster: Cluster;
  readonly folder: string;
  readonly auditLog: string;
  readonly #adminFile: string;

  private constructor(cluster: Cluster, folder: string) {
    this.cluster = cluster;
    this.folder = folder;
    this.auditLog = join(folder, "audit.log");
    const { connection } = cluster;
    const { username: name, password } = connection.sasl!;
    const login = { name, password, mechanism: "SCRAM-SHA-512" } as const;
    this.#adminFile = this.write("admin.properties", clientProperties(connection, login));
  }

  static async start(settings: Settings = {}): Promise<CommandsFixture> {
    const folder = mkdtempSync(join(tmpdir(), "ottla-access-"));
    const cluster = await Cluster.start({
      brokers: 1,
      secure: true,
      data: "disk",
      settings: {
        "ottla.audit.log.file": join(folder, "audit.log"),
        "ottla.flush.policy": "os",
        "broker.session.timeout.ms": 10_000,
        ...settings,
      },
    });
    return new CommandsFixture(cluster, folder);
  }

  /** Returns the path. */
  write(name: string, content: string | Uint8Array): string {
    writeFileSync(join(this.folder, name), content);
    return join(this.folder, name);
  }

  /**
   * Runs a command, as the administrator unless it has a --command-config. Spaces separate words in `line`.
   */
  run(line: string, ...words: string[]): Promise<MainEnd> {
    const args = [...line.split(" "), ...words];
    return runMain(args.includes("--command-config") ? args : [...args, "--command-config", this.#adminFile]);
  }

  /** The output of a command that must succeed. */
  async out(line: string, ...words: string[]): Promise<string> {
    const { code, out, err } = await this.run(line, ...words);
    expect(code, err).toBe(0);
    return out.trimEnd();
  }

  connectionAs(username: string, password: string) {
    const sasl = { mechanism: "scram-sha-256", username, password } as const;
    return { ...this.cluster.connection, sasl };
  }

  async addUser(name: string, ...roles: string[]): Promise<Login> {
    const out = await this.out(`user add ${name} --json`, ...roles.flatMap((role) => ["--role", role]));
    return this.connectionAs(name, (JSON.parse(out) as { password: string }).password);
  }

  /** Adds a user with roles, and with rights such as "describe group:*". Returns its `run` and its login. */
  async addTeam(name: string, ...rules: string[]) {
    const login = await this.addUser(name, ...rules.filter((rule) => !rule.includes(" ")));
    for (const rule of rules.filter((one) => one.includes(" "))) await this.out(`acl add ${name} ${rule}`);
    const own = { name, password: login.sasl.password, mechanism: "SCRAM-SHA-256" } as const;
    const file = this.write(`${name}.properties`, clientProperties(this.cluster.connection, own));
    return {
      login,
      file,
      run: (line: string, ...words: string[]) => this.run(line, ...words, "--command-config", file),
      out: (line: string, ...words: string[]) => this.out(line, ...words, "--command-config", file),
    };
  }

  /** What the broker has denied the user, or would have. */
  denials(name: string): string[] {
    const accesses = readFileSync(this.auditLog, "utf8").split("\n").map(accessInLine);
    const own = accesses.filter((access) => access?.principal === `User:${name}`);
    return [...new Set(own.map((one) => `${one!.operation} ${one!.resourceType} ${one!.resourceName}`))];
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
