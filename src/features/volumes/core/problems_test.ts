import assert from "node:assert/strict";
import { figures, problems } from "./problems.ts";
import { checked, node, NOW, storeWith, task } from "../../../../tests/support/problem_state.ts";

Deno.test("problems and metrics tell which volumes lack their backup", () => {
  const good = { ID: "j", NodeID: "n", At: "2026-01-01T03:00:00Z" };
  const volume = [
    { ID: "db", Places: [], LastBackup: { ...good, Problem: "disk full" }, GoodBackup: good },
    { ID: "files", Places: [], LastBackup: good },
    { ID: "scratch", Places: [] },
  ];
  assert.deepEqual(checked({ volume }).ways, ["fleet volume backup db"]);
  assert.deepEqual(checked({ volume: volume.slice(1) }).fine, [
    "backups of volumes are up to date (1)",
  ]);
  assert.deepEqual(figures.map(({ values }) => values(storeWith({ volume }), NOW)), [
    [["db", 1767236400], ["files", 1767236400]],
    [["db", 1], ["files", 0]],
  ]);
});

Deno.test("a cluster that starts tasks without their data is told to change that", () => {
  const under = (
    Policy: object,
  ) => [...problems(storeWith({ cluster: [{ ID: "c", Spec: {}, Policy }] }), NOW)];
  assert.match(under({})[0]!.Sentence, /empty volumes/);
  assert.deepEqual(under({ Volumes: "stay" }), []);
});

Deno.test("a service without its data shows where the data is, and links to a move", () => {
  const Spec = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "db", Target: "/d" }] } };
  const { problems: [found] } = checked({
    node: [node("1"), node("2")],
    task: [task("running", {}, { Spec })],
    volume: [{ ID: "db", Places: [{ NodeID: "1", NewerOn: "2" }, { NodeID: "2" }] }],
  });
  assert.equal(found!.WayOut, "fleet volume move --from h2 db h1");
  assert.equal(found!.Actions![0]!.Page, "#/volumes/move/2/db?to=1");
});
