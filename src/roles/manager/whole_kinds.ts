/** Runs the kinds of jobs that declare their steps beside their rules, and so need no wiring. */
import { printableSentence } from "../../base/printable.ts";
import { controlFeatures } from "../../core/control/feature.ts";
import { type JobRules, putJob } from "../../core/control/jobs.ts";
import type { Transaction } from "../../core/store/transaction.ts";
import { MAX_SENTENCE } from "../../model/calls/bounded_reports.ts";
import type { StoredJob, StoredKind } from "../../model/stored_job.ts";
import type { Leader } from "./cluster_work.ts";
import { type JobKind, JobRunner } from "./job_runner.ts";

export interface WholeContext<Row> {
  readonly leader: Leader;
  /** The row as it was when this leader took the job up. */
  readonly job: Row;
}

/** All of a kind of job: its rules, its steps and its failure. A feature lists it in `jobKinds`. */
export interface WholeKind<Row extends StoredJob = StoredJob, Run = WholeContext<Row>>
  extends JobRules<Row>, JobKind<WholeContext<Row>, Run> {
  /** Removes the row of the failed job, and gives the error to the job's subject. */
  fail(tx: Transaction, job: Row, error: unknown): void;
}

const isWhole = (rules: JobRules): rules is WholeKind<StoredJob, unknown> => "steps" in rules;

/** Starts the work and returns. It goes on until the leadership ends. */
export function runWholeKinds(leader: Leader): void {
  const declared = controlFeatures(leader.store).flatMap(({ jobKinds = [] }) => jobKinds);
  for (const kind of declared.filter(isWhole)) runKind(leader, kind);
}

function runKind(leader: Leader, kind: WholeKind<StoredJob, unknown>): void {
  const { store, clock, logger, writer, group } = leader;
  const changeRow = (id: string, change: (tx: Transaction, job: StoredJob) => void) =>
    writer.write((tx) => {
      const job = tx.get("job", id);
      if (job) change(tx, job);
    }, group.signal);
  const entries = kind.schema.entries.Kind.options.map((name) => [name, kind]);
  new JobRunner<StoredKind, WholeContext<StoredJob>>({
    store,
    clock,
    logger,
    kinds: Object.fromEntries(entries),
    contextOf: (job) => ({ leader, job }),
    noteProblem: ({ ID }, problem) => changeRow(ID, (tx, job) => storeProblem(tx, job, problem)),
    fail: ({ ID }, error) => changeRow(ID, (tx, job) => kind.fail(tx, job, error)),
  }).start(group.signal);
}

function storeProblem(tx: Transaction, job: StoredJob, problem: string): void {
  const Problem = printableSentence(problem).slice(0, MAX_SENTENCE);
  if (job.Problem !== Problem) putJob(tx, { ...job, Problem });
}
