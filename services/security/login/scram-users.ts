// shell: the SCRAM users of the cluster's metadata, as logins see them. A name without a user gets an
// invented credential, so that a login fails in the same way, and as late, as with a wrong password.
import type { Clock } from "../../../base/ports/clock.ts";
import type { Hashes } from "../../../base/ports/hashes.ts";
import { waitForChange } from "../../../base/with-timeout.ts";
import { hasSameLineage } from "../../../cluster/metadata/security-image.ts";
import { scramHashNames, scramIterations } from "../../../proto/security/scram.ts";
import type { ScramCredential, ScramMechanism } from "../../../proto/security/scram-credential.ts";

type Users = ReadonlyMap<string, ReadonlyMap<ScramMechanism, ScramCredential>>;

export interface UserMetadata {
  readonly image: { readonly scramUsers: Users };
  /** False while the image may lack users that exist, or have users that were deleted. */
  readonly isCurrent: boolean;
  watch(listener: () => void): () => void;
}

export interface FoundCredential {
  readonly mechanism: ScramMechanism;
  readonly credential: ScramCredential;
  /** False: the credential is invented. */
  readonly isReal: boolean;
  /** Whether the user was created, deleted or given another password since. */
  isOutdated(): boolean;
}

export const wrongPassword = "the user name or password is wrong";
export const withoutMetadata = "the broker has not caught up with the cluster's metadata";

export class ScramUsers {
  readonly #clock: Clock;
  readonly #hashes: Hashes;
  readonly #metadata: UserMetadata;
  readonly #waitMs: number;
  #model: { readonly users: Users; readonly name: string | undefined } | null = null;

  constructor(env: { clock: Clock; hashes: Hashes }, metadata: UserMetadata, waitMs: number) {
    this.#clock = env.clock;
    this.#hashes = env.hashes;
    this.#metadata = metadata;
    this.#waitMs = waitMs;
  }

  /** Resolves with false if the metadata does not become current in time. */
  async whenCurrent(): Promise<boolean> {
    const metadata = this.#metadata;
    const deadlineMs = this.#clock.monotonicMs() + this.#waitMs;
    while (!metadata.isCurrent) {
      const leftMs = deadlineMs - this.#clock.monotonicMs();
      if (leftMs <= 0) return false;
      await waitForChange(this.#clock, leftMs, [metadata]);
    }
    return true;
  }

  /**
   * Returns a function that tells whether the user still has a credential for one of these mechanisms. A new
   * password counts, but a new user of the same name does not.
   */
  follow(name: string, mechanisms: readonly ScramMechanism[]): () => boolean {
    let known = this.#metadata.image.scramUsers.get(name);
    return () => {
      const current = this.#metadata.image.scramUsers.get(name);
      const remains = mechanisms.some((mechanism) => {
        const earlier = known?.get(mechanism);
        const later = current?.get(mechanism);
        if (earlier === undefined || later === undefined) return false;
        return hasSameLineage(earlier, later) || this.#hashes.areEqual(earlier.storedKey, later.storedKey);
      });
      if (remains) known = current;
      return remains;
    };
  }

  /** The user's credential for the first of these mechanisms that it has, or an invented one. */
  find(name: string, mechanisms: readonly ScramMechanism[]): FoundCredential {
    const invented = this.#invent(name, mechanisms);
    const real = this.#first(name, mechanisms);
    const isOutdated = (): boolean => {
      const now = this.#first(name, mechanisms);
      if (now === null || real === null) return now !== real;
      return !this.#hashes.areEqual(now.credential.storedKey, real.credential.storedKey);
    };
    return { ...(real ?? invented), isReal: real !== null, isOutdated };
  }

  #first(name: string, mechanisms: readonly ScramMechanism[]) {
    const credentials = this.#metadata.image.scramUsers.get(name);
    const mechanism = mechanisms.find((one) => credentials?.has(one));
    return mechanism === undefined ? null : { mechanism, credential: credentials!.get(mechanism)! };
  }

  /**
   * A real salt is the same on every broker and after a restart, and cannot be predicted. So the invented
   * one is derived from a secret that all brokers have: a key of the first user, whose salt length and
   * iterations it also copies.
   */
  #invent(name: string, mechanisms: readonly ScramMechanism[]) {
    const modelName = this.#modelName();
    const all: ScramMechanism[] = [...mechanisms, "SCRAM-SHA-256", "SCRAM-SHA-512"];
    const model = modelName === undefined ? null : this.#first(modelName, all);
    const mechanism = model !== null && mechanisms.includes(model.mechanism) ? model.mechanism : all[0]!;
    const secret = model?.credential.serverKey ?? new Uint8Array(1);
    const bytes = this.#hashes.hmac("sha512", secret, Buffer.from(`invented salt,${mechanism},${name}`));
    // No password has a key of zeros.
    const key = new Uint8Array(scramHashNames[mechanism] === "sha256" ? 32 : 64);
    const credential: ScramCredential = {
      salt: bytes.subarray(0, model?.credential.salt.length ?? 32),
      iterations: model?.credential.iterations ?? scramIterations.min,
      storedKey: key,
      serverKey: key,
    };
    return { mechanism, credential };
  }

  #modelName(): string | undefined {
    const users = this.#metadata.image.scramUsers;
    if (this.#model?.users !== users) {
      let name: string | undefined;
      for (const one of users.keys()) if (name === undefined || one < name) name = one;
      this.#model = { users, name };
    }
    return this.#model.name;
  }
}
