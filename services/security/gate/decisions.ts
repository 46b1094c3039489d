// shell: the authorizer of a broker. It follows the ACLs and the mode in the metadata, and caches its
// decisions for a few seconds, or until the ACLs change.
import type { Clock } from "../../../base/ports/clock.ts";
import { Sweeper } from "../../../base/sweeper.ts";
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import {
  type Access,
  type AclOperation,
  aclOperationCodes,
  type ResourceType,
} from "../../../proto/security/acl.ts";
import { Authorizer, type AuthorizerOptions } from "../../../proto/security/authorizer.ts";
import { modeSetting } from "../../config/authorizer-settings.ts";
import { dynamicText } from "../../config/dynamic-settings.ts";
import type { NodeConfig } from "../../config/node-config.ts";

/** Clients choose the names, so the cache is emptied at this size, and long names are not kept. */
const cachedMax = 50_000;
const cachedNameLengthMax = 255;
/** The cache is also emptied after this time, so that clients and resources that are gone do not stay. */
const cachedMs = 10_000;

type Client = Pick<Access, "principal" | "host">;

/** One bit per operation in each number: whether it was decided, and whether it is allowed. */
interface Known {
  decided: number;
  allowed: number;
}

export class Decisions {
  readonly #config: Pick<NodeConfig, "nodeId" | "values">;
  readonly #metadata: { readonly image: MetadataImage };
  readonly #options: AuthorizerOptions;
  readonly #superUsers: ReadonlySet<string>;
  #acls: MetadataImage["acls"] | null = null;
  #authorizer = new Authorizer([]);
  #configs: MetadataImage["configs"] | null = null;
  #isEnforcing = true;
  /** By principal, host, resource type and name. Nested, so that a lookup builds no key. */
  readonly #cache = new Map<string, Map<string, Map<ResourceType, Map<string, Known>>>>();
  readonly #sweeper: Sweeper;
  #cached = 0;

  constructor(
    config: Pick<NodeConfig, "nodeId" | "values">,
    metadata: { readonly image: MetadataImage },
    clock: Clock,
  ) {
    this.#sweeper = new Sweeper(clock, cachedMs, () => {
      this.#forget();
      return 0;
    });
    this.#config = config;
    this.#metadata = metadata;
    this.#superUsers = new Set(config.values.need("super.users"));
    const allowIfNoAcl = config.values.need("allow.everyone.if.no.acl.found");
    this.#options = { superUsers: this.#superUsers, allowIfNoAcl };
  }

  /** False in audit mode. */
  get isEnforcing(): boolean {
    const { image } = this.#metadata;
    if (image.configs !== this.#configs) {
      this.#configs = image.configs;
      this.#isEnforcing = dynamicText(this.#config, image, modeSetting)?.trim().toLowerCase() !== "audit";
    }
    return this.#isEnforcing;
  }

  get authorizer(): Authorizer {
    const { acls } = this.#metadata.image;
    if (acls !== this.#acls) {
      this.#acls = acls;
      this.#authorizer = new Authorizer(acls.values(), this.#options);
      this.#forget();
    }
    return this.#authorizer;
  }

  isSuperUser(principal: string): boolean {
    return this.#superUsers.has(principal);
  }

  /** What the ACLs say, in either mode. */
  isAllowed(
    client: Client,
    operation: AclOperation,
    resourceType: ResourceType,
    resourceName: string,
  ): boolean {
    const { principal, host } = client;
    if (this.#superUsers.has(principal)) return true;
    const { authorizer } = this;
    const known =
      this.#cache.get(principal)?.get(host)?.get(resourceType)?.get(resourceName) ??
      this.#remember(client, resourceType, resourceName);
    const bit = 1 << aclOperationCodes[operation];
    if ((known.decided & bit) === 0) {
      known.decided |= bit;
      if (authorizer.isAllowed({ principal, host, operation, resourceType, resourceName }))
        known.allowed |= bit;
    }
    return (known.allowed & bit) !== 0;
  }

  #remember({ principal, host }: Client, resourceType: ResourceType, resourceName: string): Known {
    const known = { decided: 0, allowed: 0 };
    if (resourceName.length > cachedNameLengthMax) return known;
    if (this.#cached >= cachedMax) this.#forget();
    this.#cached++;
    this.#sweeper.schedule();
    innerMap(innerMap(innerMap(this.#cache, principal), host), resourceType).set(resourceName, known);
    return known;
  }

  #forget(): void {
    this.#cache.clear();
    this.#cached = 0;
  }
}

function innerMap<Key, InnerKey, Value>(
  outer: Map<Key, Map<InnerKey, Value>>,
  key: Key,
): Map<InnerKey, Value> {
  const inner = outer.get(key) ?? new Map<InnerKey, Value>();
  outer.set(key, inner);
  return inner;
}
