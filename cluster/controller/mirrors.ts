// core: AlterMirrors. The controller only compares and sets; `ottla mirror` decides what the next state is.
import { limits } from "../../base/limits.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { decodedMirror } from "../../proto/mirror.ts";
import type { Steps } from "../machine/steps.ts";
import type { MetadataImage } from "../metadata/image.ts";
import { isInternalTopic } from "../metadata/internal-topics.ts";
import { metadataVersionOf, requiredVersion } from "../metadata/metadata-version.ts";
import type { NewRecord } from "../metadata/records.ts";
import type { ApiError, ControllerDecision } from "./settings.ts";
import { type CreateTopicsContext, decideCreateTopics } from "./topics.ts";

type Request = RequestOf<"AlterMirrors">;
type Change = Request["topics"][number];

export function isCreation({ topicId }: Change): boolean {
  return topicId === zeroUuid;
}

/** `context` has a topic id for each creation. Throws UNSUPPORTED_VERSION, INVALID_REQUEST. */
export function* decideAlterMirrors(
  image: MetadataImage,
  request: Request,
  context: CreateTopicsContext,
): Steps<ControllerDecision<ResponseOf<"AlterMirrors">>> {
  checkRequest(image, request);
  const wanted = request.topics.filter(isCreation).map((change) => ({ ...change, assignments: [] }));
  const creation = yield* decideCreateTopics(
    image,
    { topics: wanted, timeoutMs: 0, validateOnly: false },
    context,
  );
  const created = new Map(creation.reply.topics.map((result) => [result.name, result]));
  const records: NewRecord[] = [...creation.records];
  const topics = request.topics.map((change) => {
    const { name, mirror } = change;
    if (isCreation(change)) {
      const { topicId, errorCode, errorMessage } = created.get(name)!;
      // An earlier attempt of this request may have created it.
      if (errorCode === ErrorCode.NONE && !image.topics.has(topicId))
        records.push({ type: "TopicMirror", topicId, mirror });
      return { name, errorCode, errorMessage };
    }
    const problem = changeProblem(image, change);
    if (problem === null) records.push({ type: "TopicMirror", topicId: change.topicId, mirror });
    return { name, errorCode: ErrorCode[problem?.error ?? "NONE"], errorMessage: problem?.text ?? null };
  });
  for (const note of request.notes) records.push({ type: "MirrorNote", ...note });
  return { records, reply: { errorCode: ErrorCode.NONE, errorMessage: null, topics } };
}

function changeProblem(image: MetadataImage, change: Change): ApiError | null {
  if (image.topics.get(change.topicId)?.name !== change.name)
    return { error: "UNKNOWN_TOPIC_ID", text: "the topic was deleted meanwhile" };
  const state = image.mirrors.get(change.topicId)?.state ?? "";
  if (state === change.expectedState || state === change.mirror.state) return null;
  return { error: "INVALID_UPDATE_VERSION", text: `its state has changed to ${state || "none"} meanwhile` };
}

function checkRequest(image: MetadataImage, { topics, notes }: Request): void {
  if (metadataVersionOf(image) < requiredVersion.mirrors) {
    const text = `mirrors need metadata.version ${requiredVersion.mirrors}; run \`ottla cluster upgrade\``;
    throw new BrokerError("UNSUPPORTED_VERSION", text);
  }
  const refuse = (text: string): never => {
    throw new BrokerError("INVALID_REQUEST", text);
  };
  for (const { name, mirror } of topics) {
    if (isInternalTopic(name)) refuse(`${name} is internal, and cannot be mirrored`);
    if (mirror.state !== "" && decodedMirror(mirror) === null) refuse("a mirror has an unknown state");
  }
  for (const item of [...topics.map(({ mirror }) => mirror), ...notes])
    if (JSON.stringify(item).length > limits.mirrorEntryLengthMax) refuse("a mirror or note is too long");
  const added = notes.filter(({ key, value }) => value !== null && !image.mirrorNotes.has(key)).length;
  if (image.mirrorNotes.size + added > limits.mirrorNotesMax)
    refuse(`mirrors can keep track of ${limits.mirrorNotesMax} ACLs at most`);
}
