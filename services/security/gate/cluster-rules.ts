// shell: the rules for the APIs about the cluster, its settings, users, ACLs and quotas.

import { groupConfigNames } from "../../../cluster/metadata/group-configs.ts";
import type { Rights } from "../../../proto/broker-api.ts";
import { configResourceTypes } from "../../../proto/config-resources.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import type { RequestOf } from "../../../proto/kafka/apis.ts";
import { clusterResourceName } from "../../../proto/security/acl.ts";
import { operationsNotRequested } from "../../broker/metadata.ts";
import { modeSetting } from "../../config/authorizer-settings.ts";
import { schemasUrlSetting } from "../../config/schema-settings.ts";
import { type CallOf, clusterDenial, onCluster, type Rules, serveAllowed } from "./rule.ts";

export interface ConfigResource {
  readonly resourceType: number;
  readonly resourceName: string;
}

export const clusterRules = {
  ApiVersions: ({ request, serve }) => serve(request),

  DescribeCluster: async ({ request, rights, serve }) => {
    const response = await serve(request);
    const clusterAuthorizedOperations = clusterOperations(rights, response.clusterAuthorizedOperations);
    return { ...response, clusterAuthorizedOperations };
  },

  DescribeConfigs: (call) =>
    serveAllowed(call, {
      from: "resources",
      to: "results",
      denial: (resource) => {
        // Like the addresses of the brokers, that of the schema registry is for every client.
        if (requestsOnly(schemasUrlSetting.name, resource)) return null;
        return isProbe(resource)
          ? probeDenial(call)
          : configDenial(call.rights, "DESCRIBE_CONFIGS", resource);
      },
    }),

  // Audit mode allows everything, so changing the mode needs the same right as changing ACLs.
  IncrementalAlterConfigs: (call) =>
    serveAllowed(call, {
      from: "resources",
      to: "responses",
      denial: (resource) =>
        configDenial(call.rights, "ALTER_CONFIGS", resource) ??
        deadLetterDenial(call.rights, resource) ??
        (namesMode(resource) ? clusterDenial(call.rights, "ALTER") : null),
    }),

  AlterConfigs: (call) => {
    const { rights, image, configuredMode } = call;
    // This API also removes the settings that it does not name, which could bring back audit mode.
    const mayResetMode = ({ resourceType, resourceName }: ConfigResource): boolean =>
      resourceType === configResourceTypes.broker &&
      resourceName === "" &&
      (configuredMode === "audit" || image.configs.get("broker:")?.has(modeSetting) === true);
    return serveAllowed(call, {
      from: "resources",
      to: "responses",
      denial: (resource) =>
        configDenial(rights, "ALTER_CONFIGS", resource) ??
        deadLetterDenial(rights, resource) ??
        (namesMode(resource) || mayResetMode(resource) ? clusterDenial(rights, "ALTER") : null),
    });
  },

  DescribeLogDirs: onCluster("DESCRIBE"),
  ListPartitionReassignments: onCluster("DESCRIBE"),
  DescribeQuorum: onCluster("DESCRIBE"),
  DescribeMirrors: onCluster("DESCRIBE"),
  DescribeAcls: onCluster("DESCRIBE"),
  DescribeUserScramCredentials: onCluster("DESCRIBE"),

  ElectLeaders: onCluster("ALTER"),
  AlterPartitionReassignments: onCluster("ALTER"),
  UpdateFeatures: onCluster("ALTER"),
  UnregisterBroker: onCluster("ALTER"),
  AddRaftVoter: onCluster("ALTER"),
  RemoveRaftVoter: onCluster("ALTER"),
  AlterMirrors: onCluster("ALTER"),
  MirrorAppend: onCluster("ALTER"),
  CreateAcls: onCluster("ALTER"),
  DeleteAcls: onCluster("ALTER"),
  AlterUserScramCredentials: onCluster("ALTER"),

  ListConfigResources: onCluster("DESCRIBE_CONFIGS"),
  DescribeClientQuotas: onCluster("DESCRIBE_CONFIGS"),
  AlterClientQuotas: onCluster("ALTER_CONFIGS"),
} satisfies Rules;

/** Replaces the bit field that a handler has put into its response. */
export function clusterOperations(rights: Rights, given: number): number {
  if (given === operationsNotRequested) return given;
  if (!rights.allows("DESCRIBE", "CLUSTER", clusterResourceName)) return 0;
  return rights.operations("CLUSTER", clusterResourceName);
}

function configDenial(
  rights: Rights,
  operation: "DESCRIBE_CONFIGS" | "ALTER_CONFIGS",
  { resourceType, resourceName }: ConfigResource,
): RequestError | null {
  if (resourceType === configResourceTypes.topic) return rights.denial(operation, "TOPIC", resourceName);
  if (resourceType === configResourceTypes.group) return rights.denial(operation, "GROUP", resourceName);
  return clusterDenial(rights, operation);
}

/** Brokers write dead letters without a principal, so whoever chooses the topic must be allowed to write. */
function deadLetterDenial(
  rights: Rights,
  { resourceType, configs }: RequestOf<"AlterConfigs">["resources"][number],
): RequestError | null {
  if (resourceType !== configResourceTypes.group) return null;
  // The controller trims the value too, and refuses a request that names a setting twice.
  const topic = configs.find(({ name }) => name === groupConfigNames.deadLetterTopic)?.value?.trim();
  return topic ? rights.denial("WRITE", "TOPIC", topic) : null;
}

/**
 * Ottla's client asks for `node.id` to learn which broker is behind an address, and works without the
 * response. If that were recorded, every application would seem to need DESCRIBE_CONFIGS on the cluster.
 */
function isProbe(resource: DescribedResource): boolean {
  return requestsOnly("node.id", resource);
}

type DescribedResource = RequestOf<"DescribeConfigs">["resources"][number];

function requestsOnly(name: string, { resourceType, configurationKeys: keys }: DescribedResource): boolean {
  return resourceType === configResourceTypes.broker && keys?.length === 1 && keys[0] === name;
}

function probeDenial({ rights, context }: CallOf<"DescribeConfigs">): RequestError | null {
  if (rights.allows("DESCRIBE_CONFIGS", "CLUSTER", clusterResourceName)) return null;
  const message = `${context.principal} is not allowed to DESCRIBE_CONFIGS the cluster`;
  return { code: ErrorCode.CLUSTER_AUTHORIZATION_FAILED, message };
}

function namesMode({ configs }: { readonly configs: readonly { readonly name: string }[] }): boolean {
  return configs.some(({ name }) => name === modeSetting);
}
