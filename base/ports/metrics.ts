// port: counters, gauges and histograms, with Prometheus names (snake case, unit last).

export type Labels = Readonly<Record<string, string>>;

export interface Counter {
  add(amount: number, labels?: Labels): void;
}

export interface LabelledCounter extends Counter {
  /** Drops the series of something that no longer exists. */
  remove(labels: Labels): void;
}

export interface Gauge {
  set(value: number, labels?: Labels): void;
}

export interface Histogram {
  observe(value: number, labels?: Labels): void;
}

/** A value of a gauge that is read when the metrics are exposed. */
export interface Observation {
  readonly labels: Labels;
  readonly value: number;
}

/** The same name returns the same metric. The first call fixes the labels. */
export interface Metrics {
  counter(name: string, help: string, labelNames?: readonly string[]): LabelledCounter;
  gauge(name: string, help: string, labelNames?: readonly string[]): Gauge;
  /** A gauge whose values are computed when the metrics are exposed. */
  observed(
    name: string,
    help: string,
    labelNames: readonly string[],
    observe: () => Iterable<Observation>,
  ): void;
  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames?: readonly string[],
  ): Histogram;
  /** All metrics in the Prometheus text format. */
  expose(): Promise<string>;
}
