// test: what a part of the test suite consists of. parts.ts lists them.

/** The packed package, or software that deploy/ci/prepare.sh installs. */
export type Need =
  | "package"
  | "kcat"
  | "clients"
  | "java"
  | "kafka"
  | "go"
  | "disk-faults"
  | "systemd"
  | "helm"
  | "actionlint"
  | "kubernetes"
  | "prometheus"
  | "containers"
  | "databases"
  | "redis"
  | "servers"
  | "chromium";

export interface Part {
  readonly name: string;
  readonly about: string;
  /** Globs of test files, for vitest. */
  readonly files?: readonly string[];
  /** A command instead of test files. It counts as one test. */
  readonly command?: readonly string[];
  readonly needs: readonly Need[];
  /** Prefixes of the paths that it tests. reach.ts adds everything that they and its tests load. */
  readonly covers: readonly string[];
  /** Matches the paths of a feature's sources, if they are spread over many folders. */
  readonly subject?: RegExp;
}
