// core: what a cluster stores about a SCRAM user (RFC 5802), and the mechanisms' codes in the protocol.

export const scramMechanismCodes = { "SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2 } as const;
export type ScramMechanism = keyof typeof scramMechanismCodes;

export interface ScramCredential {
  readonly salt: Uint8Array;
  readonly iterations: number;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}
