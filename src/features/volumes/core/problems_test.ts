import assert from "node:assert/strict";
import { problems } from "./problems.ts";
import { ago, checked, node, NOW, storeWith, task } from "@/tests/support/problem_state.ts";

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

Deno.test("a copy that cannot take over as planned is a problem, unless a witness is just off", () => {
  const Spec = { ContainerSpec: { Mounts: [{ Type: "volume", Source: "db", Target: "/d" }] } };
  const Lease = { Data: [], Witnesses: [{ NodeID: "2" }], Problem: "the port is blocked" };
  const said = (witness: string, TakeOverMs: number) =>
    checked({
      node: [node("1", "ready", { Lease }), node("2", witness)],
      task: [task("running", {}, { Spec })],
      volume: [{
        ID: "db",
        Places: [{ NodeID: "1" }],
        CopyPlan: { Count: 2, EveryMs: 60_000, TakeOverMs },
        Copies: [{ NodeID: "2", From: "1", At: ago(1) }],
      }],
    }).said.join();
  assert.match(
    said("ready", 60_000),
    /warning volume-copy: .*h1 got no lease: the port is blocked/,
  );
  assert.doesNotMatch(said("down", 60_000) + said("ready", 0), /lease/);
});
