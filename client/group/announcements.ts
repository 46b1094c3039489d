// shell: which members of a group of servers can be trusted. Joining a group, and leading it, takes only the
// right to read the group. A server proves that it belongs there by writing its address to the group's topic.
import type { Clock } from "../../base/ports/clock.ts";
import { sleep } from "../../base/with-timeout.ts";

const retryMs = 200;

/** The JSON that another member has sent, or null if it is unreadable or fails the check. */
export function readMemberData<T>(data: Uint8Array | null, isValid: (value: T) => boolean): T | null {
  try {
    const value = JSON.parse(Buffer.from(data ?? []).toString()) as T;
    return isValid(value) ? value : null;
  } catch {
    return null;
  }
}

export const isHttpUrl = (url: unknown): boolean =>
  typeof url === "string" && /^https?:\/\//.test(url) && URL.canParse(url);

export class Announcements {
  readonly #clock: Clock;
  readonly #write: (url: string) => Promise<unknown>;
  /** A deposed leader's record can arrive last, so earlier ones are kept. */
  readonly #urls = new Set<string>();

  /** `write` puts an address into the topic, whose reader passes it to `add`. */
  constructor(clock: Clock, write: (url: string) => Promise<unknown>) {
    this.#clock = clock;
    this.#write = write;
  }

  add(url: string): void {
    this.#urls.add(url);
  }

  /** Nothing may be sent to an address without this proof, least of all a caller's login. */
  has(url: string): boolean {
    return this.#urls.has(url);
  }

  /** Retries until it succeeds or is not wanted any more. Never rejects. */
  async announce(url: string, isWanted: () => boolean): Promise<void> {
    while (isWanted()) {
      try {
        await this.#write(url);
        return;
      } catch {
        await sleep(this.#clock, retryMs);
      }
    }
  }
}
