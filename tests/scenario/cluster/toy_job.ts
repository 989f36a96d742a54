/** A whole kind of job in one file. A `toy` job visits two nodes, and then ends. */
import { kindOf } from "@/src/base/errors.ts";
import { putJob } from "@/src/core/control/jobs.ts";
import { findJob } from "@/src/model/job.ts";
import { type Infer, list, obj, oneOf, str } from "@/src/model/json.ts";
import { commonJobFields } from "@/src/model/stored_job.ts";
import { beginWith } from "@/src/roles/manager/job_runner.ts";
import type { WholeContext, WholeKind } from "@/src/roles/manager/whole_kinds.ts";

const ToyRow = obj({ ...commonJobFields, Kind: oneOf(["toy"]), Visited: list(str) });
type ToyRow = Infer<typeof ToyRow>;

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind {
    toy: ToyRow;
  }
}

export const toyJob: WholeKind<ToyRow> = {
  schema: ToyRow,
  describe: (_view, { Kind, Stack = "", Visited, Problem }) => ({
    Kind,
    Stack,
    Step: `has visited ${Visited.length} of 2 nodes`,
    ...(Problem !== undefined && { Problem }),
    Cancel: { Effect: "no further node is visited" },
  }),
  cancel: ({ tx }, { ID }) => tx.remove("job", ID),
  maxAtOnce: 1,
  open: (context) => context,
  steps: beginWith((run: WholeContext<ToyRow>, _, signal) => visit(run, "n1", signal))
    .followedBy((run, _, signal) => visit(run, "n2", signal))
    .followedBy(({ leader, job }, _, signal) =>
      leader.writer.write((tx) => tx.remove("job", job.ID), signal)
    ),
  mayFail: (_run, error) => Promise.resolve(kindOf(error) !== "unavailable"),
  fail: (tx, { ID }) => tx.remove("job", ID),
};

async function visit(
  { leader, job }: WholeContext<ToyRow>,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  if (findJob(leader.store, job.ID, ["toy"])?.Visited.includes(nodeId)) return;
  await leader.ask(nodeId, "/visit", signal);
  await leader.writer.write((tx) => {
    const row = findJob(tx, job.ID, ["toy"]);
    if (row) putJob(tx, { ...row, Visited: [...row.Visited, nodeId] });
  }, signal);
}
