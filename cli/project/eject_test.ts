import assert from "node:assert/strict";
import type { EjectPlan } from "@/src/features/stacks/takeover/eject.model.ts";
import { FakeEnvironment } from "../testing/fake_environment.ts";
import type { VerbContext } from "../verb.ts";
import { bringHome } from "./eject.ts";

Deno.test("data moves home once, although its old node still reports leftovers", async () => {
  const moves: string[] = [];
  const volume = {
    Places: [{ NodeID: "n1" }, { NodeID: "n2" }],
    LastMove: { ID: "move", From: "n2", To: "n1" },
  };
  const client = {
    get: (path: string) => Promise.resolve(path.startsWith("/fleet/volumes/") ? volume : []),
    post(path: string) {
      moves.push(path);
      return Promise.resolve({ ID: "move", With: ["wal"] });
    },
  };
  const context = {
    client,
    env: new FakeEnvironment(),
    print() {},
    warn() {},
  } as unknown as VerbContext;
  const Data = ["db", "wal"].map((Name) => ({
    Name,
    To: Name,
    Node: "h2",
    NodeID: "n2",
    Inner: [],
  }));
  const plan: EjectPlan = { Node: "h1", Data, Anonymous: {}, Images: {}, Left: [] };
  const arrived = new Set<string>();
  for (const isDown of [false, true]) await bringHome(context, plan, "n1", { isDown, arrived });
  assert.deepEqual(moves, ["/fleet/volumes/db/move"]);
});
