// adapter: metrics in the Prometheus text format, through prom-client, which is loaded when they are first
// exposed. Counting is one addition, since it happens with every request; the text is only built for a
// scrape.

import type * as Prom from "prom-client";
import type { Gauge, Histogram, LabelledCounter, Labels, Metrics, Observation } from "../ports/metrics.ts";
import { loadLibrary } from "./load-library.ts";

/** Interval for measuring the event-loop lag. Each measurement wakes the process. */
const lagEveryMs = 100;

interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly values: { samples(): Sample[] };
}

class PromMetrics implements Metrics {
  private readonly withProcess: boolean;
  private readonly known = new Map<string, Metric>();
  private registry: Prom.Registry | null = null;

  constructor(withProcess: boolean) {
    this.withProcess = withProcess;
  }

  counter(name: string, help: string, labelNames: readonly string[] = []): LabelledCounter {
    return this.once({ name, help, type: "counter" }, () => new Amounts(labelNames));
  }

  gauge(name: string, help: string, labelNames: readonly string[] = []): Gauge {
    return this.once({ name, help, type: "gauge" }, () => new Amounts(labelNames));
  }

  observed(
    name: string,
    help: string,
    _labels: readonly string[],
    observe: () => Iterable<Observation>,
  ): void {
    this.once({ name, help, type: "gauge" }, () => ({ samples: () => [...observe()] }));
  }

  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly string[] = [],
  ): Histogram {
    return this.once(
      { name, help, type: "histogram" },
      () => new Distribution(name, [...buckets], labelNames),
    );
  }

  expose(): Promise<string> {
    this.registry ??= this.load();
    return this.registry.metrics();
  }

  private once<Values extends Metric["values"]>(
    about: Pick<Metric, "name" | "help" | "type">,
    make: () => Values,
  ): Values {
    let metric = this.known.get(about.name);
    if (metric === undefined) {
      metric = { ...about, values: make() };
      this.known.set(about.name, metric);
      this.registry?.registerMetric(exposed(metric));
    }
    return metric.values as Values;
  }

  private load(): Prom.Registry {
    const prom = loadLibrary("prom-client") as typeof Prom;
    const registry = new prom.Registry();
    for (const metric of this.known.values()) registry.registerMetric(exposed(metric));
    if (this.withProcess)
      prom.collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: lagEveryMs });
    return registry;
  }
}

/** The registry uses only these fields of a metric. */
function exposed({ name, help, type, values }: Metric): Prom.Metric {
  const get = async () => ({ name, help, type, values: values.samples(), aggregator: "sum" });
  return { name, help, get } as unknown as Prom.Metric;
}

/** `withProcess` adds memory, CPU and event-loop lag of this process. */
export function realMetrics(options: { withProcess: boolean }): Metrics {
  return new PromMetrics(options.withProcess);
}

/** One line of the exposition. */
interface Sample {
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
  /** For histograms: the name of the metric with its suffix. */
  readonly metricName?: string;
}

class Series {
  readonly labels: Labels;
  readonly counts: Float64Array;
  sum = 0;

  constructor(labels: Labels, buckets: number) {
    this.labels = labels;
    this.counts = new Float64Array(buckets);
  }
}

/** The series of a metric by its labels. */
class SeriesByLabels {
  readonly #names: readonly string[];
  readonly #buckets: number;
  readonly #byKey = new Map<string, Series>();
  #unlabelled: Series | null = null;

  constructor(names: readonly string[], buckets: number) {
    this.#names = names;
    this.#buckets = buckets;
  }

  of(labels: Labels | undefined): Series {
    if (labels === undefined) return (this.#unlabelled ??= this.#add("", {}));
    // Most metrics have one label, whose value is the key as it is.
    const key = this.#names.length === 1 ? labels[this.#names[0]!]! : this.#joinedKey(labels);
    return this.#byKey.get(key) ?? this.#add(key, labels);
  }

  remove(labels: Labels): void {
    this.#byKey.delete(this.#joinedKey(labels));
  }

  all(): Iterable<Series> {
    // A metric without labels is exposed as zero before its first use.
    if (this.#names.length === 0) this.of(undefined);
    return this.#byKey.values();
  }

  /** Separate from `of`, where its closure would cost an allocation in every call. */
  #joinedKey(labels: Labels): string {
    return this.#names.map((name) => labels[name] ?? "").join("\0");
  }

  #add(key: string, labels: Labels): Series {
    const series = new Series({ ...labels }, this.#buckets);
    this.#byKey.set(key, series);
    return series;
  }
}

class Amounts implements LabelledCounter, Gauge {
  readonly #series: SeriesByLabels;

  constructor(labelNames: readonly string[]) {
    this.#series = new SeriesByLabels(labelNames, 0);
  }

  add(amount: number, labels?: Labels): void {
    this.#series.of(labels).sum += amount;
  }

  remove(labels: Labels): void {
    this.#series.remove(labels);
  }

  set(value: number, labels?: Labels): void {
    this.#series.of(labels).sum = value;
  }

  samples(): Sample[] {
    return [...this.#series.all()].map(({ labels, sum }) => ({ labels, value: sum }));
  }
}

export class Distribution implements Histogram {
  readonly #series: SeriesByLabels;
  readonly #bounds: readonly number[];
  readonly #name: string;

  constructor(name: string, bounds: readonly number[], labelNames: readonly string[]) {
    this.#name = name;
    this.#bounds = bounds;
    this.#series = new SeriesByLabels(labelNames, bounds.length + 1);
  }

  observe(value: number, labels?: Labels): void {
    const series = this.#series.of(labels);
    const bounds = this.#bounds;
    let bucket = 0;
    while (bucket < bounds.length && value > bounds[bucket]!) bucket++;
    series.counts[bucket]!++;
    series.sum += value;
  }

  samples(): Sample[] {
    const samples: Sample[] = [];
    for (const { labels, counts, sum } of this.#series.all()) {
      let count = 0;
      for (const [bucket, own] of counts.entries()) {
        count += own;
        const le = this.#bounds[bucket] ?? "+Inf";
        samples.push({ metricName: `${this.#name}_bucket`, labels: { ...labels, le }, value: count });
      }
      samples.push({ metricName: `${this.#name}_sum`, labels, value: sum });
      samples.push({ metricName: `${this.#name}_count`, labels, value: count });
    }
    return samples;
  }
}
