import { FleetError } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import type { CancelOutcome } from "@/src/features/jobs/listed_job.model.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<stack>", "Name")
      .addHelpText(
        "after",
        "\nEnds its deployment, update, move, backup or restore, and those of its volumes. Tasks that have not been\n" +
          "replaced yet keep running as they are. A safe update is undone. A job that is replacing data must finish.",
      )
      .examples("fleet stack cancel shop"),
  async run(context, [stack = ""]) {
    const { client, print, warn } = context;
    const outcomes = await client.post<CancelOutcome[]>(`${stackPath(stack)}/jobs/cancel`, {
      body: {},
    });
    if (outcomes.length === 0) {
      throw new FleetError(
        "conflict",
        `no job of ${stack} is under way: "fleet stack rollback ${stack}" undoes the last deployment`,
      );
    }
    for (const { Outcome, Sentence } of outcomes) {
      (Outcome === "cancelled" ? print : warn)(printableLine(Sentence));
    }
    return outcomes.every(({ Outcome }) => Outcome === "cancelled") ? EXIT.ok : EXIT.failed;
  },
});
