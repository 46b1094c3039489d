// shell: has the controller commit a change of ACLs, users or quotas, and waits until this broker has applied
// it. A successful response therefore means that this broker already enforces the change.
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { ApiDefinition } from "../../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../../proto/kafka/codec.ts";
import type { Input } from "../../../proto/kafka/schema.ts";
import type { BrokerDeps } from "../deps.ts";
import { deadline, waitForImage } from "../forwarding.ts";

/** These requests have no field for a timeout. This one ends before the 30 s that clients wait by default. */
const changeTimeoutMs = 20_000;

/**
 * `wasResent` is true if an earlier attempt may have made the change already. Throws BrokerError
 * REQUEST_TIMED_OUT, after which the change may or may not be made.
 */
export async function commitChange<Req, Res>(
  deps: BrokerDeps,
  api: ApiDefinition<Req, Res>,
  request: Input<Req>,
  { apiVersion, clientId, signal }: RequestContext,
): Promise<{ response: Res; wasResent: boolean }> {
  const until = deadline(deps, changeTimeoutMs);
  const call = {
    apiKey: api.key,
    apiVersion,
    clientId,
    body: encodeMessage(api.request, apiVersion, request),
  };
  const { body, metadataEnd, wasResent } = await deps.controller
    .forwardChange({ ...call, timeoutMs: until.leftMs() }, signal)
    .catch(explainOlderController);
  await waitForImage(deps, ({ end }) => end >= metadataEnd, until.leftMs());
  if (deps.metadata.image.end < metadataEnd) {
    const text = `${api.name}: the change is committed, but broker ${deps.nodeId} has not applied it yet`;
    throw new BrokerError("REQUEST_TIMED_OUT", text);
  }
  return { response: decodeMessage(api.response, apiVersion, body), wasResent };
}

/** During a rolling upgrade, the active controller may not know these APIs. */
function explainOlderController(error: unknown): never {
  if (!(error instanceof BrokerError && error.errorName === "UNSUPPORTED_VERSION")) throw error;
  const text =
    "the active controller runs an older release: upgrade all nodes, then run: ottla cluster upgrade";
  throw new BrokerError("UNSUPPORTED_VERSION", text);
}
