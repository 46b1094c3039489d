// shell: what a rule of the gate is, and the parts that rules are made of. A rule checks a request before the
// handler looks anything up, so a refusal is the same whether or not the resource exists.
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { RequestContext, Rights } from "../../../proto/broker-api.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import type { ApiDefinition, ApiName, RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../../proto/kafka/codec.ts";
import type { Input } from "../../../proto/kafka/schema.ts";
import { type AclOperation, clusterResourceName } from "../../../proto/security/acl.ts";

export interface Call<Request, Response> {
  readonly api: ApiDefinition<Request, Response>;
  readonly request: Request;
  readonly context: RequestContext;
  readonly rights: Rights;
  /** As it was when the request arrived. */
  readonly image: MetadataImage;
  /** The static value of `ottla.authorizer.mode`. */
  readonly configuredMode: "enforce" | "audit";
  /** Calls the handler. */
  serve(request: Request): Promise<Response>;
}

export type CallOf<Name extends ApiName> = Call<RequestOf<Name>, ResponseOf<Name>>;

/** Calls `serve` before its first await, or never: handlers rely on the order of a connection's requests. */
export type Rule<Name extends ApiName> = (call: CallOf<Name>) => Promise<ResponseOf<Name>>;

export type Rules = { readonly [Name in ApiName]?: Rule<Name> };

/** Refuses the whole request unless `denial` is null. */
export function demand(denial: RequestError | null): void {
  if (denial !== null) throw BrokerError.fromCode(denial.code, denial.message);
}

export function clusterDenial(rights: Rights, operation: AclOperation): RequestError | null {
  return rights.denial(operation, "CLUSTER", clusterResourceName);
}

/** The rule for an API that needs one operation on the cluster, and nothing else. */
export function onCluster(operation: AclOperation) {
  return async <Request, Response>({
    rights,
    request,
    serve,
  }: Call<Request, Response>): Promise<Response> => {
    demand(clusterDenial(rights, operation));
    return serve(request);
  };
}

type ListField<Message> = {
  [Field in keyof Message]: Message[Field] extends readonly unknown[] ? Field : never;
}[keyof Message];
type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

interface ItemRule<Request, Response, From extends keyof Request, To extends keyof Response> {
  /** The request's list of topics, groups or other resources. */
  readonly from: From;
  /** The response's list of their results. */
  readonly to: To;
  denial(item: ItemOf<Request[From]>): RequestError | null;
  /** The result of a refused item. By default, as in the API's error response. */
  refused?(item: ItemOf<Request[From]>, denial: RequestError): Input<ItemOf<Response[To]>>;
}

/**
 * Serves the allowed items of a request, and appends the errors of the others to the response. If all are
 * refused, the handler is not called: to some handlers, an empty list means everything.
 */
export function serveAllowed<
  Request,
  Response,
  From extends ListField<Request>,
  To extends ListField<Response>,
>(call: Call<Request, Response>, rule: ItemRule<Request, Response, From, To>): Promise<Response> {
  const { api, request } = call;
  const { from, to } = rule;
  const allowed: unknown[] = [];
  const errors: unknown[] = [];
  for (const item of request[from] as ItemOf<Request[From]>[]) {
    const denial = rule.denial(item);
    if (denial === null) allowed.push(item);
    else if (rule.refused !== undefined) errors.push(rule.refused(item, denial));
    else errors.push(resultsOf(api.errorResponse!({ ...request, [from]: [item] }, denial) as Response)[0]);
  }
  if (errors.length === 0) return call.serve(request);
  const refusal = completed(call, { [to]: errors } as Input<Response>);
  if (allowed.length === 0) return Promise.resolve(refusal);
  return call
    .serve({ ...request, [from]: allowed })
    .then((response) => ({ ...response, [to]: [...resultsOf(response), ...resultsOf(refusal)] }));

  function resultsOf(response: Response): unknown[] {
    return response[to] as unknown[];
  }
}

/** Gives the missing fields their defaults, at every depth. */
export function completed<Request, Response>(
  { api, context: { apiVersion } }: Pick<Call<Request, Response>, "api" | "context">,
  response: Input<Response>,
): Response {
  return decodeMessage(api.response, apiVersion, encodeMessage(api.response, apiVersion, response));
}
