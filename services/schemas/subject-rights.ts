// shell: what the cluster's ACLs let the sender of one request do in the registry. A subject is treated as
// the topic of its name without "-key" or "-value". What affects all subjects belongs to the cluster.
import { type AclOperation, clusterResourceName } from "../../proto/security/acl.ts";
import { registryApi } from "../../registry/core/changes.ts";
import { flag } from "../../registry/core/route-context.ts";
import type { Route, RoutedCall } from "../../registry/core/routes.ts";
import { SharedMap } from "../../registry/core/shared-map.ts";
import {
  type IdEntry,
  idKey,
  type RegistryState,
  type StoredSchema,
  type Version,
  versionAt,
  versionsOf,
} from "../../registry/core/state.ts";
import {
  contextOf,
  defaultContext,
  originOf,
  qualified,
  splitSubject,
} from "../../registry/core/subject-names.ts";
import { registryListenerName } from "../config/schema-settings.ts";
import type { Decisions } from "../security/gate/decisions.ts";
import { type Denial, RequestRights } from "../security/gate/request-rights.ts";
import type { RegistryCaller } from "./schema-deps.ts";

/**
 * An operation is needed on the subject in the path. "cluster": ALTER_CONFIGS on the cluster. "id", "guid":
 * DESCRIBE on one of the schema's subjects. "list": the response leaves out the subjects that lack DESCRIBE.
 */
type Need = AclOperation | "nothing" | "cluster" | "id" | "guid" | "list";

/** A route without an entry does not compile. */
const needs: Readonly<Record<Route, Need>> = {
  "GET /": "nothing",
  "POST /": "nothing",
  "GET /schemas/types": "nothing",
  "GET /v1/metadata/id": "nothing",
  "GET /associations/resources/K/K": "nothing",
  "GET /contexts": "list",
  "GET /schemas": "list",
  "GET /schemas/ids/K": "id",
  "GET /schemas/ids/K/schema": "id",
  "GET /schemas/ids/K/versions": "id",
  "GET /schemas/ids/K/subjects": "id",
  "GET /schemas/guids/K": "guid",
  "GET /schemas/guids/K/ids": "guid",
  "GET /subjects": "list",
  "POST /subjects/S": "DESCRIBE",
  "DELETE /subjects/S": "DELETE",
  "GET /subjects/S/versions": "DESCRIBE",
  "POST /subjects/S/versions": "WRITE",
  "GET /subjects/S/versions/V": "DESCRIBE",
  "DELETE /subjects/S/versions/V": "DELETE",
  "GET /subjects/S/versions/V/schema": "DESCRIBE",
  "GET /subjects/S/versions/V/referencedby": "DESCRIBE",
  "POST /compatibility/subjects/S/versions": "DESCRIBE",
  "POST /compatibility/subjects/S/versions/V": "DESCRIBE",
  "GET /config": "nothing",
  "PUT /config": "cluster",
  "DELETE /config": "cluster",
  "GET /config/S": "DESCRIBE",
  "PUT /config/S": "ALTER_CONFIGS",
  "DELETE /config/S": "ALTER_CONFIGS",
  "GET /mode": "nothing",
  "PUT /mode": "cluster",
  "DELETE /mode": "cluster",
  "GET /mode/S": "DESCRIBE",
  // An import chooses ids, which all subjects share.
  "PUT /mode/S": "cluster",
  "DELETE /mode/S": "cluster",
};

const topicOf = (subject: string): string => originOf(subject).replace(/(?<=.)-(key|value)$/s, "");

const contextsOf = (subjects: RegistryState["subjects"]): Set<string> =>
  new Set(subjects.entries().map(([subject]) => contextOf(subject))).add(defaultContext);

/** Characters of all alternatives in one audit event. */
const alternativesLengthMax = 2_000;

export interface RegistryAcls {
  readonly decisions: Decisions;
  /** `orTopics`: the same right on one of these topics would have done too. */
  record(denial: Denial & { readonly orTopics?: readonly string[] }): void;
}

function rightsOf({ decisions, record }: RegistryAcls, { principal, host }: RegistryCaller): RequestRights {
  const sender = { principal, clientHost: `/${host}`, listenerName: registryListenerName, clientId: "" };
  return new RequestRights(decisions, record, registryApi, sender);
}

export class SubjectRights {
  readonly #acls: RegistryAcls;
  readonly #rights: RequestRights;
  readonly #call: RoutedCall;
  readonly #need: Need;

  constructor(acls: RegistryAcls, caller: RegistryCaller, call: RoutedCall) {
    this.#acls = acls;
    this.#rights = rightsOf(acls, caller);
    this.#call = call;
    const need = needs[call.route];
    // Such a path names a whole context, or the registry.
    this.#need = need === "ALTER_CONFIGS" && splitSubject(call.subject).name === "" ? "cluster" : need;
  }

  /** Why the request is refused whatever the registry holds; null if it is not. */
  denial(): string | null {
    const need = this.#need;
    if (need === "nothing" || need === "id" || need === "guid" || need === "list") return null;
    if (need === "cluster")
      return this.#rights.denial("ALTER_CONFIGS", "CLUSTER", clusterResourceName)?.message ?? null;
    return this.#subjectDenial(need, this.#call.subject);
  }

  /** A schema that refers to another reveals it, in compatibility errors for example. */
  referenceDenial(subjects: readonly string[]): string | null {
    const context = contextOf(this.#call.subject);
    let denial: string | null = null;
    for (const subject of subjects) denial ??= this.#subjectDenial("DESCRIBE", qualified(subject, context));
    return denial;
  }

  /** True if the response would show a schema that is only in subjects that the sender may not see. */
  isHidden(state: RegistryState): boolean {
    if (!this.#acls.decisions.isEnforcing) return false;
    return this.#hidingTopics(state).length > 0 || this.#inlined(state).some((each) => !this.#maySee(each));
  }

  /** Like `isHidden`, but returns a message, and records the denial. It does that in audit mode too. */
  schemaDenial(state: RegistryState): string | null {
    const [topic, ...others] = this.#hidingTopics(state);
    if (topic !== undefined) {
      let length = 0;
      const orTopics = others.filter((name) => (length += name.length) <= alternativesLengthMax);
      const record = (denial: Denial): void =>
        this.#acls.record(orTopics.length === 0 ? denial : { ...denial, orTopics });
      const rights = rightsOf({ ...this.#acls, record }, this.#rights);
      if (rights.denial("DESCRIBE", "TOPIC", topic) !== null)
        return `${rights.principal} is not allowed to DESCRIBE the topic of any subject that has this schema`;
    }
    let denial: string | null = null;
    for (const subject of this.#inlined(state)) denial ??= this.#subjectDenial("DESCRIBE", subject);
    return denial;
  }

  /**
   * The topics of the schema that the path names by id or guid, unless the ACLs let the sender see one. That
   * of the subject in the query comes first, since it is the one that the sender is reading.
   */
  #hidingTopics(state: RegistryState): string[] {
    const topics = new Set(
      this.#entries(state).flatMap(({ uses }) => uses.map((use) => topicOf(use.subject))),
    );
    const { decisions } = this.#acls;
    if (topics.values().some((topic) => decisions.isAllowed(this.#rights, "DESCRIBE", "TOPIC", topic)))
      return [];
    const named = topicOf(qualified(this.#call.query.get("subject") ?? ""));
    return topics.delete(named) ? [named, ...topics] : [...topics];
  }

  /** Leaves out the subjects and contexts that a listing must not show. Only for reads. */
  visible(state: RegistryState): RegistryState {
    if (this.#need === "list") {
      const subjects = new SharedMap<readonly Version[]>().draft();
      for (const [subject, versions] of state.subjects.entries())
        if (this.#maySee(subject)) subjects.set(subject, versions);
      const seen = contextsOf(subjects);
      const used = contextsOf(state.subjects);
      // A context without subjects belongs to the cluster.
      const seesUnused = this.#rights.allows("ALTER_CONFIGS", "CLUSTER", clusterResourceName);
      const highestIds = new Map(
        [...state.highestIds].filter(([context]) => (used.has(context) ? seen.has(context) : seesUnused)),
      );
      return { ...state, subjects, contexts: new Set(), highestIds };
    }
    if (this.#need !== "id") return state;
    const ids = new SharedMap<IdEntry>().draft();
    for (const { schema, sketch, uses } of this.#entries(state))
      ids.set(idKey(schema.context, schema.id), {
        schema,
        sketch,
        uses: uses.filter(({ subject }) => this.#maySee(subject)),
      });
    return { ...state, ids };
  }

  /** True if the request is for a complete list, and the sender may not see everything. */
  isIncomplete(state: RegistryState): boolean {
    if (this.#need !== "list" || !flag(this.#call, "complete")) return false;
    const { subjects, highestIds } = this.visible(state);
    if (highestIds.size < state.highestIds.size) return true;
    return state.subjects.entries().some(([subject]) => subjects.get(subject) === undefined);
  }

  #entries(state: RegistryState): IdEntry[] {
    const { key, query } = this.#call;
    const ids =
      this.#need === "id"
        ? [{ context: contextOf(query.get("subject") ?? ""), id: Number(key) }]
        : (this.#need === "guid" && state.guids.get(key.toLowerCase())) || [];
    return ids.flatMap(({ context, id }) => state.ids.get(idKey(context, id)) ?? []);
  }

  /** The subjects whose schemas `format=resolved` copies into the response, indirect ones included. */
  #inlined(state: RegistryState): string[] {
    const call = this.#call;
    if (call.request.method !== "GET" || call.query.get("format")?.toLowerCase() !== "resolved") return [];
    const versions = versionsOf(state, call.subject, flag(call, "deleted"));
    const named = versions.findLast(({ version }) => call.version === "latest" || call.version === version);
    const roots = named === undefined ? this.#entries(state) : [named];
    const schemas = new Set<StoredSchema>(roots.map(({ schema }) => schema));
    const subjects = new Set<string>();
    // The loop also visits what it adds.
    for (const { references, context } of schemas) {
      for (const reference of references) {
        const target = versionAt(state, qualified(reference.subject, context), reference.version);
        if (target === undefined) continue;
        subjects.add(target.subject);
        schemas.add(target.schema);
      }
    }
    return [...subjects];
  }

  #maySee(subject: string): boolean {
    return this.#rights.allows("DESCRIBE", "TOPIC", topicOf(subject));
  }

  #subjectDenial(operation: AclOperation, subject: string): string | null {
    const denial = this.#rights.denial(operation, "TOPIC", topicOf(subject));
    if (denial === null) return null;
    return `${denial.message}, which the subject ${JSON.stringify(subject.slice(0, 300))} belongs to`;
  }
}
