// port: the events of a broker's audit log.
import type { Access } from "../../proto/security/acl.ts";

interface Origin {
  readonly listener: string;
  /** The client's IP address. */
  readonly host: string;
}

export type AuditEvent = Origin &
  (
    | { readonly kind: "login"; readonly principal: string; readonly mechanism: string }
    | {
        readonly kind: "loginFailed";
        /** As the client gave it; null if it gave none. */
        readonly user: string | null;
        readonly mechanism: string;
        readonly reason: string;
      }
    /** "wouldDeny": allowed only because the authorizer is in audit mode. */
    | (Access & { readonly kind: "denied" | "wouldDeny"; readonly api: string; readonly clientId: string })
    | {
        readonly kind: "change";
        readonly principal: string;
        readonly api: string;
        readonly what: string;
        /** Absent for requests over HTTP. */
        readonly clientId?: string;
        /** Only for routine changes: tells a broker's connections apart. */
        readonly connection?: number;
        /** Only for the schema registry. */
        readonly result?: string;
      }
  );

export interface Audit {
  /** Never throws and never waits. Repeats are counted, but those of a change only if it `isRoutine`. */
  add(event: AuditEvent, isRoutine?: boolean): void;
}
