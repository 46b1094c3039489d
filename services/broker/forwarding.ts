// shell: requests that only the active controller can carry out. This broker forwards them in the Kafka
// encoding. Before it responds, it waits until it has applied the change, so that the client's next request
// to it finds what the response promises.
import { waitForChange } from "../../base/with-timeout.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { metadataVersionFeature } from "../../cluster/metadata/metadata-version.ts";
import type { RequestContext, RequestTurns } from "../../proto/broker-api.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { type ApiDefinition, apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import type { BrokerDeps } from "./deps.ts";

/** The minimum timeout of a request, because the controller may have to be found first. */
const timeoutMinMs = 500;
const createTopicsVersion = 7;
const describeQuorumTimeoutMs = 5_000;
const removeVoterTimeoutMs = 20_000;
/** How long a new voter may take to catch up, when the request does not say. */
const catchUpMs = 60_000;
/** Beyond the time to catch up, for the response to arrive. */
const addVoterMarginMs = 5_000;

export interface Deadline {
  leftMs(): number;
}

export function deadline({ clock }: Pick<BrokerDeps, "clock">, timeoutMs: number): Deadline {
  const endMs = clock.monotonicMs() + Math.max(timeoutMinMs, timeoutMs);
  return { leftMs: () => Math.max(0, endMs - clock.monotonicMs()) };
}

/** Throws BrokerError REQUEST_TIMED_OUT, or the error with which the controller refuses the whole request. */
export async function forwardToController<Req, Res>(
  deps: Pick<BrokerDeps, "metadata" | "controller">,
  api: ApiDefinition<Req, Res>,
  call: {
    request: Input<Req>;
    context: Pick<RequestContext, "apiVersion" | "clientId" | "turns"> & { readonly principal?: string };
    timeoutMs: number;
    /** Awaited if the request was repeated. The changes of all its attempts are below `metadataEnd`. */
    onResent?(metadataEnd: number): Promise<void>;
  },
): Promise<Res> {
  const { apiVersion, clientId, principal, turns } = call.context;
  const isCounted = principal !== undefined && deps.metadata.image.quotas.size > 0;
  const request = encodeMessage(api.request, apiVersion, call.request);
  // If this node is the controller, the decision would otherwise share a turn with the encoding and decoding.
  if (turns?.isOver) await nextTurn(turns);
  const forwarded = {
    apiKey: api.key,
    apiVersion,
    clientId,
    ...(isCounted ? { principal } : {}),
    body: request,
    timeoutMs: call.timeoutMs,
  };
  const { body, metadataEnd, wasResent } = await deps.controller.forwardChange(forwarded, {
    cancelled: false,
  });
  if (wasResent) await call.onResent?.(metadataEnd);
  if (turns?.isOver) await nextTurn(turns);
  return decodeMessage(api.response, apiVersion, body);
}

function nextTurn(turns: RequestTurns): Promise<unknown> {
  return turns.mapLater([], () => null);
}

/**
 * Resolves once this broker has applied an image for which `isExpected` holds, or after `timeoutMs`. The
 * change is committed in both cases.
 */
export async function waitForImage(
  { metadata, clock }: Pick<BrokerDeps, "metadata" | "clock">,
  isExpected: (image: MetadataImage) => boolean,
  timeoutMs: number,
): Promise<void> {
  const isApplied = (): boolean => metadata.isComplete && isExpected(metadata.image);
  if (!isApplied()) await waitForChange(clock, timeoutMs, [metadata], isApplied);
}

/**
 * Creates topics on the broker's own initiative, and waits up to `appliedTimeoutMs` until it knows those that
 * exist afterwards. Resolves with the controller's results.
 */
export async function createTopicsAndWait(
  deps: Pick<BrokerDeps, "metadata" | "controller" | "clock">,
  topics: readonly Input<RequestOf<"CreateTopics">["topics"][number]>[],
  options: { clientId: string; principal?: string; timeoutMs: number; appliedTimeoutMs: number },
): Promise<ResponseOf<"CreateTopics">["topics"]> {
  const { timeoutMs, appliedTimeoutMs, ...sender } = options;
  const response = await forwardToController(deps, apis.CreateTopics, {
    request: { topics, timeoutMs, validateOnly: false },
    context: { apiVersion: createTopicsVersion, ...sender },
    timeoutMs,
  });
  const existing = response.topics.filter(
    ({ errorCode }) => errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS,
  );
  const isThere = (image: MetadataImage): boolean =>
    existing.every(({ name }) => image.topicIdsByName.has(name));
  if (existing.length > 0) await waitForImage(deps, isThere, appliedTimeoutMs);
  return response.topics;
}

export async function handleUpdateFeatures(
  deps: BrokerDeps,
  request: RequestOf<"UpdateFeatures">,
  context: RequestContext,
): Promise<ResponseOf<"UpdateFeatures">> {
  const until = deadline(deps, request.timeoutMs);
  const timeoutMs = until.leftMs();
  const response = await forwardToController(deps, apis.UpdateFeatures, { request, context, timeoutMs });
  const update = request.featureUpdates.find(({ feature }) => feature === metadataVersionFeature);
  if (response.errorCode === ErrorCode.NONE && !request.validateOnly && update !== undefined) {
    const level = update.maxVersionLevel;
    await waitForImage(
      deps,
      ({ features }) => features.get(metadataVersionFeature) === level,
      until.leftMs(),
    );
  }
  return response;
}

export function handleDescribeQuorum(
  deps: BrokerDeps,
  request: RequestOf<"DescribeQuorum">,
  context: RequestContext,
): Promise<ResponseOf<"DescribeQuorum">> {
  const timeoutMs = describeQuorumTimeoutMs;
  return forwardToController(deps, apis.DescribeQuorum, { request, context, timeoutMs });
}

/** The response comes once the change of the voters is committed. */
export function handleAddRaftVoter(
  deps: BrokerDeps,
  request: RequestOf<"AddRaftVoter">,
  context: RequestContext,
): Promise<ResponseOf<"AddRaftVoter">> {
  const timeoutMs = (request.timeoutMs > 0 ? request.timeoutMs : catchUpMs) + addVoterMarginMs;
  return forwardToController(deps, apis.AddRaftVoter, { request, context, timeoutMs });
}

export function handleRemoveRaftVoter(
  deps: BrokerDeps,
  request: RequestOf<"RemoveRaftVoter">,
  context: RequestContext,
): Promise<ResponseOf<"RemoveRaftVoter">> {
  const timeoutMs = removeVoterTimeoutMs;
  return forwardToController(deps, apis.RemoveRaftVoter, { request, context, timeoutMs });
}
