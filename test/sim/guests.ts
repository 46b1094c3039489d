// test: the users that a run creates and revokes, and what each broker is known to have seen of them.
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Acl } from "../../proto/security/acl.ts";
import { aclKey } from "../../proto/security/acl-filter.ts";
import type { ScramMechanism } from "../../proto/security/scram-credential.ts";
import type { CheckCounts } from "./invariants.ts";

export const guardedTopic = "guarded";

/** The first two admit a guest. Each of the others revokes its access. */
export type Step = "createUser" | "allow" | "deleteUser" | "deleteAcl" | "deny";

export class Guest {
  readonly name: string;
  readonly password: string;
  readonly mechanism: ScramMechanism;
  /** Set before the first request for it is sent. */
  revocation: Step | null = null;
  /**
   * Steps with an attempt whose outcome is unknown. Such an attempt may still be carried out, and undo the
   * deletion that follows.
   */
  readonly doubtful = new Set<Step>();
  /** For each acknowledged step, a metadata offset by which it was committed. */
  readonly acknowledged = new Map<Step, number>();
  /** The brokers that have applied the admission, and the revocation, in this process or an earlier one. */
  readonly admittedOn = new Set<number>();
  readonly revokedOn = new Set<number>();

  constructor(name: string, mechanism: ScramMechanism) {
    this.name = name;
    this.password = `password of ${name}`;
    this.mechanism = mechanism;
  }

  acl(permission: Acl["permission"]): Acl {
    const resource = { resourceType: "TOPIC", resourceName: guardedTopic, patternType: "LITERAL" } as const;
    return { principal: `User:${this.name}`, host: "*", operation: "ALL", permission, ...resource };
  }

  shows(image: MetadataImage, step: Step): boolean {
    if (step === "deny") return image.acls.has(aclKey(this.acl("DENY")));
    if (step === "createUser" || step === "deleteUser")
      return image.scramUsers.has(this.name) === (step === "createUser");
    return image.acls.has(aclKey(this.acl("ALLOW"))) === (step === "allow");
  }

  /** False if another step may rightly have undone this one. */
  isLasting(step: Step): boolean {
    if (step === "createUser") return this.revocation !== "deleteUser";
    if (step === "allow") return this.revocation !== "deleteAcl";
    return step === "deny" || !this.doubtful.has(step === "deleteUser" ? "createUser" : "allow");
  }

  /** Call this with every image that a broker applies. */
  see(brokerId: number, image: MetadataImage, checks: CheckCounts): void {
    for (const [step, end] of this.acknowledged) {
      if (image.end < end || !this.isLasting(step)) continue;
      checks.hold(
        "security: an acknowledged change of an ACL or a user is not lost",
        this.shows(image, step),
        () => `n${brokerId} at ${image.end} lacks ${step} of ${this.name}, which was committed by ${end}`,
      );
    }
    if (this.shows(image, "createUser") && this.shows(image, "allow")) this.admittedOn.add(brokerId);
    // An image from before the admission lacks the user and the ACL too.
    const isAfterAdmission = image.end >= (this.acknowledged.get("allow") ?? Number.POSITIVE_INFINITY);
    if (this.revocation !== null && isAfterAdmission && this.shows(image, this.revocation))
      this.revokedOn.add(brokerId);
  }
}
