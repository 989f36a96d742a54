/**
 * Metrics by name. Names follow Prometheus' conventions; `src/adapters/metrics/` adds the prefix
 * `fleet_`. Each label has a small, fixed set of values. Ids and user-chosen names are never label
 * values.
 */
export const MEASURES = {
  raft_commit_seconds: {
    kind: "histogram",
    help: "Time from a proposal on this manager to its application here.",
    labels: [],
    buckets: [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5],
  },
  raft_append_seconds: {
    kind: "histogram",
    help: "Time that one durable append to the log took, fsync included.",
    labels: [],
    buckets: [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.05, 0.25, 1],
  },
  raft_leader_changes_total: {
    kind: "counter",
    help: "Leader changes that this manager saw, including the loss of a leader.",
    labels: [],
  },
  raft_proposals_failed_total: {
    kind: "counter",
    help: "Proposals that were not committed while this manager waited.",
    labels: [],
  },
  control_loop_seconds: {
    kind: "histogram",
    help: "Time of one pass of a control loop, its writes included.",
    labels: ["loop"],
    buckets: [0.0005, 0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5],
  },
  control_loop_queue_depth: {
    kind: "gauge",
    help: "Objects that were waiting when a control loop began its last pass.",
    labels: ["loop"],
  },
  dispatcher_heartbeats_missed_total: {
    kind: "counter",
    help: "Nodes marked down because their heartbeats stopped.",
    labels: [],
  },
  engine_operation_seconds: {
    kind: "histogram",
    help: "Time until the Docker Engine began to answer.",
    labels: ["operation"],
    buckets: [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 30],
  },
  engine_operation_errors_total: {
    kind: "counter",
    help: "Operations that the Docker Engine refused or did not answer.",
    labels: ["operation"],
  },
  api_request_seconds: {
    kind: "histogram",
    help: "Time until fleet's API began to answer.",
    labels: ["route", "method", "status"],
    buckets: [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5],
  },
} as const satisfies Readonly<Record<string, Measure>>;

export interface Measure {
  readonly kind: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly labels: readonly string[];
  /** Upper bounds of a histogram's buckets, in the unit that the metric's name ends with. */
  readonly buckets?: readonly number[];
}

export type MeasureName = keyof typeof MEASURES;
export type MeasureLabels = Readonly<Record<string, string>>;

/** Receives metrics. Every call is cheap and never fails. */
export interface Meter {
  /** Increases a counter by `by`, or by one. */
  add(name: MeasureName, labels?: MeasureLabels, by?: number): void;
  /** Sets a gauge, or adds one value to a histogram. */
  observe(name: MeasureName, value: number, labels?: MeasureLabels): void;
}
