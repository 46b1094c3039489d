// test: reads rendered manifests: objects by kind, and the environment of a container in a pod.
import { parseAllDocuments } from "yaml";

// biome-ignore lint/suspicious/noExplicitAny: the type of a manifest depends on its kind.
export type Manifest = any;

export function parseManifests(text: string): Manifest[] {
  return parseAllDocuments(text, { uniqueKeys: true })
    .map((document) => {
      if (document.errors.length > 0) throw document.errors[0];
      return document.toJS();
    })
    .filter((one) => one !== null);
}

export class Manifests {
  readonly all: readonly Manifest[];

  constructor(text: string) {
    this.all = parseManifests(text);
  }

  ofKind(kind: string): Manifest[] {
    return this.all.filter((one) => one.kind === kind);
  }

  one(kind: string, name?: string): Manifest {
    const found = this.ofKind(kind).filter((one) => name === undefined || one.metadata.name === name);
    if (found.length !== 1) throw new Error(`expected one ${kind} ${name ?? ""}, found ${found.length}`);
    return found[0];
  }

  get pod(): Manifest {
    return this.one("StatefulSet").spec.template;
  }

  get node(): Manifest {
    return this.pod.spec.containers[0];
  }

  /** The environment of a container in the pod with this ordinal. `fields`: values for fieldRef sources. */
  environment(container: Manifest, ordinal: number, fields: Readonly<Record<string, string>> = {}) {
    const found: Record<string, string> = {};
    for (const { name, value, valueFrom } of container.env ?? []) {
      // Like Kubernetes, this replaces only variables that are defined earlier.
      found[name] =
        value?.replace(/\$\$|\$\(([A-Za-z_]\w*)\)/g, (all: string, of: string) =>
          all === "$$" ? "$" : (found[of] ?? all),
        ) ?? this.#from(valueFrom, ordinal, fields);
    }
    return found;
  }

  #from(source: Manifest, ordinal: number, fields: Readonly<Record<string, string>>): string {
    if (source.configMapKeyRef !== undefined) {
      const { name, key, optional } = source.configMapKeyRef;
      return optional ? "" : this.one("ConfigMap", name).data[key];
    }
    const path: string = source.fieldRef.fieldPath;
    const values: Record<string, string> = {
      "metadata.name": `${this.one("StatefulSet").metadata.name}-${ordinal}`,
      "metadata.labels['apps.kubernetes.io/pod-index']": String(ordinal),
      ...fields,
    };
    const value = values[path];
    if (value === undefined) throw new Error(`this test has no value for the field ${path}`);
    return value;
  }
}

/** Whether a selector matches these labels. */
export function picks(selector: Readonly<Record<string, string>>, labels: Readonly<Record<string, string>>) {
  return Object.entries(selector).every(([name, value]) => labels[name] === value);
}
