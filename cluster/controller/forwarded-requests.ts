// core: the client requests that brokers forward to the controller, and the decision for each. Requests and
// responses are in the Kafka encoding.
import type { Hashes } from "../../base/ports/hashes.ts";
import type { Random } from "../../base/ports/random.ts";
import { randomUuid, type Uuid } from "../../base/uuid.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import type { ForwardRequest } from "../../proto/peer/peer-api.ts";
import { asSteps, type Steps } from "../machine/steps.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { type TierChangeRequest, tierChangeApiKey } from "../metadata/tiers.ts";
import { decideCreateAcls, decideDeleteAcls } from "./acls.ts";
import { decideAssignReplicasToDirs } from "./broker-requests.ts";
import { decideUnregisterBroker } from "./brokers.ts";
import { decideAlterConfigs, decideIncrementalAlterConfigs } from "./configs.ts";
import { decideElectLeaders } from "./elections.ts";
import type { LogEnds } from "./log-ends.ts";
import { decideAlterMirrors, isCreation } from "./mirrors.ts";
import type { MutationQuota } from "./mutation-quotas.ts";
import { decideAlterQuotas } from "./quotas.ts";
import { decideAlterPartitionReassignments } from "./reassignments.ts";
import type { ControllerDecision, ControllerSettings, Decide } from "./settings.ts";
import { tierChangeRecords } from "./tiers.ts";
import { decideCreatePartitions, decideCreateTopics, decideDeleteTopics } from "./topics.ts";
import { decideUpdateFeatures, type QuorumVersion } from "./update-features.ts";
import { decideAlterUsers } from "./users.ts";

interface ForwardContext {
  readonly settings: ControllerSettings;
  readonly random: Random;
  readonly hashes: Hashes;
  readonly logEnds?: LogEnds;
  quorum(): readonly QuorumVersion[];
  /** The quota of the request's client. */
  mutationQuota(image: MetadataImage): MutationQuota;
}

/** Decodes the request and draws the random numbers that its decision needs. */
type Prepare = (request: ForwardRequest, context: ForwardContext) => Decide<Uint8Array>;

/** Builds an entry of `byApiKey`. */
function prepareWith<Req, Res>(
  api: ApiDefinition<Req, Res>,
  prepare: (request: Req, context: ForwardContext, requestId: string) => Decide<Res>,
): [number, Prepare] {
  return [
    api.key,
    ({ apiVersion, body, requestId }, context) => {
      const decide = prepare(decodeMessage(api.request, apiVersion, body), context, requestId);
      return function* (image): Steps<ControllerDecision<Uint8Array>> {
        const { records, reply } = yield* asSteps(decide(image));
        return { records, reply: encodeMessage(api.response, apiVersion, reply as Input<Res>) };
      };
    },
  ];
}

/** Like `prepareWith`, for a decision that needs only the image, the request and the settings. */
function decideWith<Req, Res>(
  api: ApiDefinition<Req, Res>,
  decide: (image: MetadataImage, request: Req, settings: ControllerSettings) => ControllerDecision<Res>,
): [number, Prepare] {
  return prepareWith(api, (request, { settings }) => {
    return (image) => decide(image, request, settings);
  });
}

/** Each attempt of a request gives a topic the same id, by which a later attempt recognizes it. */
function topicIdOf(
  { random, hashes }: ForwardContext,
  image: MetadataImage,
  requestId: string,
  index: number,
): Uuid {
  if (requestId === "") return randomUuid(random);
  let draws = 0;
  const bytes = (): Uint8Array => hashes.hash("sha256", Buffer.from(`${requestId} ${index} ${draws++}`));
  for (;;) {
    const topicId = randomUuid({ ...random, bytes });
    // The topic may have been deleted between two attempts.
    if (!image.removedTopicIds.has(topicId)) return topicId;
  }
}

function* topicIdsOf(
  context: ForwardContext,
  image: MetadataImage,
  requestId: string,
  count: number,
): Steps<Uuid[]> {
  const topicIds: Uuid[] = [];
  for (let index = 0; index < count; index++) {
    topicIds.push(topicIdOf(context, image, requestId, index));
    yield;
  }
  return topicIds;
}

const byApiKey: ReadonlyMap<number, Prepare> = new Map([
  prepareWith(apis.CreateTopics, (request, context, requestId) => {
    const { settings, random, mutationQuota } = context;
    const seed = random.uint32();
    return function* (image) {
      const topicIds = yield* topicIdsOf(context, image, requestId, request.topics.length);
      return yield* decideCreateTopics(image, request, {
        settings,
        topicIds,
        seed,
        mutations: mutationQuota(image),
      });
    };
  }),
  prepareWith(apis.AlterMirrors, (request, context, requestId) => {
    const seed = context.random.uint32();
    return function* (image) {
      const topicIds = yield* topicIdsOf(context, image, requestId, request.topics.filter(isCreation).length);
      return yield* decideAlterMirrors(image, request, { settings: context.settings, topicIds, seed });
    };
  }),
  prepareWith(apis.CreatePartitions, (request, { settings, random, mutationQuota }) => {
    const seed = random.uint32();
    return (image) =>
      decideCreatePartitions(image, request, { settings, seed, mutations: mutationQuota(image) });
  }),
  prepareWith(apis.UpdateFeatures, (request, { quorum, settings }) => {
    const nodes = quorum();
    return (image) => decideUpdateFeatures(image, request, nodes, settings.topics);
  }),
  prepareWith(apis.AlterUserScramCredentials, (request, { hashes }) => {
    return (image) => decideAlterUsers(image, request, hashes);
  }),
  decideWith(apis.CreateAcls, decideCreateAcls),
  decideWith(apis.DeleteAcls, decideDeleteAcls),
  decideWith(apis.AlterClientQuotas, decideAlterQuotas),
  prepareWith(apis.DeleteTopics, (request, { settings, mutationQuota }) => {
    return (image) => decideDeleteTopics(image, request, settings, mutationQuota(image));
  }),
  decideWith(apis.IncrementalAlterConfigs, decideIncrementalAlterConfigs),
  decideWith(apis.AlterConfigs, decideAlterConfigs),
  prepareWith(apis.ElectLeaders, (request, { settings, logEnds }) => {
    return (image) => decideElectLeaders(image, request, settings, logEnds);
  }),
  decideWith(apis.AlterPartitionReassignments, decideAlterPartitionReassignments),
  decideWith(apis.UnregisterBroker, decideUnregisterBroker),
  decideWith(apis.AssignReplicasToDirs, decideAssignReplicasToDirs),
  [
    tierChangeApiKey,
    ({ body }) => {
      const request: TierChangeRequest = JSON.parse(Buffer.from(body).toString());
      return (image) => ({ records: tierChangeRecords(image, request), reply: new Uint8Array(0) });
    },
  ],
]);

/** Null if the controller does not handle this API. Throws ProtocolError if the body is malformed. */
export function prepareForwarded(
  request: ForwardRequest,
  context: ForwardContext,
): Decide<Uint8Array> | null {
  return byApiKey.get(request.apiKey)?.(request, context) ?? null;
}
