/** The routes of proofs. The API has checked the person's rights to the stack in the path. */
import { stackIn } from "@/src/api/routes/lookup.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { jobProgress } from "@/src/features/backups/jobs/job_progress.model.ts";
import { backupsOfStack } from "@/src/features/backups/records/model/stack_backup.ts";
import { backupsOf } from "@/src/features/backups/restore/handlers/list_backups.ts";
import { chosenBackup } from "@/src/features/backups/restore/handlers/restore_request.ts";
import type { View } from "@/src/model/view.ts";
import { proofJobs } from "./core/proof_job.ts";
import type { ProofStatus } from "./proof_status.model.ts";

export const proofRoutes: readonly Route[] = [
  route("POST /fleet/stacks/:stack/proof", "Prove that a stack starts from its newest backup", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, { own, person }) {
      const name = stackIn(c);
      const { signal } = c.req.raw;
      const { ID, Time } = chosenBackup(await backupsOf(own, name, person, signal), name, "");
      const { id } = await own.call("proof.start", { name, backup: ID, backupAt: Time }, signal);
      return c.json({ ID: id }, 201);
    },
  }),
  route("GET /fleet/stacks/:stack/proof", "Show a stack's running and last proofs", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) => read(c, backend, (view) => proofStatus(view, stackIn(c))),
  }),
];

function proofStatus(view: View, stack: string): ProofStatus {
  const job = proofJobs(view).find(({ Proves }) => Proves === stack);
  const { LastProof, GoodProof } = backupsOfStack(view, stack) ?? {};
  return {
    ...(job && { Job: { ID: job.ID, Step: jobProgress(job).Step } }),
    ...(LastProof && { LastProof }),
    ...(GoodProof && { GoodProof }),
  };
}
