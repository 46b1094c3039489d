// What `ottla console` gives to the server. Every address that the console calls comes from here or
// from the cluster's broker list, never from a request. For the one exception, see connect/published.ts.

import type { ServerTls } from "../../../base/ports/tls.ts";
import type { HttpAccess } from "../../../base/real/http-client.ts";
import type { ConnectionConfig } from "../../../client/core.ts";
import type { Admin } from "../../../client/index.ts";
import type { RunCommand } from "./benchmark/runner.ts";

export interface ConsoleOptions {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly tls: ServerTls | null;
  /** Names that the Host header may have, besides `localhost` and IP addresses. */
  readonly allowedHosts: readonly string[];
  /** Every request to the API must carry it. */
  readonly token: string;
  readonly isReadOnly: boolean;
  /** The one login with which the console talks to the brokers. */
  readonly connection: ConnectionConfig & { readonly bootstrap: string };
  /** The brokers' HTTP listeners as HOST:PORT. Null means two ports above each Kafka listener. */
  readonly http: readonly string[] | null;
  readonly httpAccess: HttpAccess;
  /** Null lets the console look for a worker. */
  readonly connect: ConnectTarget | null;
  /** Where to look for a standalone worker, which publishes no address. Null unless `dev` is set. */
  readonly standaloneUrl: string | null;
  /** Null unless the console watches a cluster of `ottla dev`. */
  readonly dev: DevControls | null;
  /** Null unless `dev` is set. */
  readonly runCommand: RunCommand | null;
  readonly commandLine: CommandLine;
  readonly startCanary: StartCanary;
  readonly builtIns: BuiltIns;
  /** The folder with the built pages. Null serves the API alone. */
  readonly pages: string | null;
  /** Receives failures that are the console's own fault. */
  readonly onBug: (error: unknown) => void;
}

/** Loads the connectors that come with Ottla. They are much code, which only the Connect pages need. */
export type BuiltIns = () => Promise<{
  of(config: Readonly<Record<string, string>>): { readonly name: string } | null;
}>;

export interface ConnectTarget {
  readonly url: string;
  readonly access: HttpAccess;
  /** Whether visitors may create connectors and change their settings. */
  readonly mayEdit: boolean;
}

/** How the commands that the pages show reach the same cluster. None of these words is a secret. */
export interface CommandLine {
  /** `ottla` or `npx ottla`. */
  readonly program: readonly string[];
  /** `--bootstrap` and the login's flags. */
  readonly cluster: readonly string[];
  /** `--data DIR` on a dev cluster. */
  readonly data: readonly string[];
  /** `--url` and the login's flags for the Connect worker. */
  readonly connect: readonly string[];
}

export interface DevBroker {
  readonly id: number;
  /** A paused broker counts as running. */
  readonly isRunning: boolean;
  readonly isPaused: boolean;
  /** Only while it is slowed down on purpose. */
  readonly slowness?: { readonly isSlow: boolean; readonly syncDelayMs: number } | undefined;
  /** HOST:PORT of its listeners. */
  readonly kafka: string;
  readonly http: string;
}

/**
 * The processes of a cluster that `ottla dev` runs. Brokers are named by id, never by process id. All methods
 * fail with ProblemError.
 */
export interface DevControls {
  /** Of the cluster that the folder belongs to. */
  clusterId(): string;
  brokers(): DevBroker[];
  signal(id: number, signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Does what the `ottla chaos` command of that name does. */
  changeSpeed(id: number, action: "slow" | "slow-disk" | "restore-speed"): Promise<void>;
  /** Resolves when the process exists. It becomes ready only once a majority of the brokers runs. */
  start(id: number): Promise<void>;
}

/** Times are Unix ms. */
export interface CanaryListener {
  /** Called again for each retry of the same record. */
  sent(atMs: number): void;
  acknowledged(atMs: number): void;
  refused(reason: string): void;
  /** The login lacks a right, so retries will not help. */
  denied(message: string): void;
}

export interface CanaryWriter {
  stop(): Promise<void>;
}

/**
 * Starts the canary of `ottla watch`. It writes through the load generator's connections, which the console
 * may not import, so that a client's backoff does not add to the waits. `connection.bootstrap` lists every
 * broker, and `admin` creates the topic.
 */
export type StartCanary = (
  admin: Admin,
  connection: ConnectionConfig & { readonly bootstrap: string },
  listener: CanaryListener,
) => CanaryWriter;
