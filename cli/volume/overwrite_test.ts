import assert from "node:assert/strict";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { answerMore } from "../testing/more_fixture.ts";

const Time = "2026-01-01T00:00:00Z";
const plan = { Lines: [], Warnings: [], Problems: [], Overwrites: "keeping db needs 3 GB" };
const Parts = [{ Name: "db", Snapshot: "11111111", Time, Slots: [] }];

Deno.test("only --overwrite or an answer on a terminal lets a restore keep nothing aside", async () => {
  const cases = [
    [["--yes"], undefined, false],
    [["--yes"], "y\n", false],
    [[], "n\n", false],
    [[], "y\ny\n", true],
    [["--yes", "--overwrite"], undefined, true],
  ] as const;
  for (const verb of ["stack restore shop", "volume restore db", "stack rollback --data shop"]) {
    for (const [flags, stdin, starts] of cases) {
      const consents: unknown[] = [];
      await using agent = new FakeAgent((request) => {
        if (request.path.endsWith("restore-plan")) {
          return { ...plan, Restores: [{ ...plan, NodeID: "n", Node: "h1", Parts }] };
        }
        if (!/restore$|undo$/.test(request.path)) return answerMore(request);
        const { DryRun, Overwrite } = request.body as Record<string, unknown>;
        if (DryRun) return { ...plan, Backup: { ID: "1", Time } };
        consents.push(Overwrite);
        return Response.json({ message: "the test ends here" }, { status: 409 });
      });
      const { err } = await runFleet([...verb.split(" "), ...flags], {
        host: agent.host,
        ...(stdin && { stdin, isTTY: true }),
      });
      assert.deepEqual(consents, starts ? [true] : [], `${verb} ${flags}: ${err}`);
      assert.match(err, flags.length === 1 ? /needs 3 GB.*--overwrite/ : /needs 3 GB/);
    }
  }
});
