import assert from "node:assert/strict";
import { ANONYMOUS_LABEL } from "../../model/stacks/compose_labels.ts";
import type { EngineApi, EngineCall } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import { LABEL } from "./labels.ts";
import { inPlace, relabel, watchFolders } from "./relabel.ts";

type Labels = Record<string, string>;

/** An engine's volumes in a real folder. The volume `v` is anonymous, and has one file. */
function volumes() {
  const root = Deno.makeTempDirSync();
  const labels = new Map<string, Labels>();
  const containers = new Map<string, { State: string; Labels: Labels }>();
  const shown = (Name: string) => (
    { Name, Driver: "local", Labels: labels.get(Name), Mountpoint: `${root}/${Name}/_data` }
  );
  const create = (name: string, given: Labels) => {
    if (labels.has(name)) return;
    labels.set(name, given);
    Deno.mkdirSync(shown(name).Mountpoint, { recursive: true });
  };
  const remove = (name: string) => {
    Deno.removeSync(`${root}/${name}`, { recursive: true });
    labels.delete(name);
  };
  const answer = (method: string, path: string, { body }: EngineCall = {}): unknown => {
    const [, kind, name = ""] = path.split(/[/?]/);
    if (kind === "containers") {
      // The engine has made the volume for the container `maker`, which can take it along.
      if (path === "/containers/maker?v=true") remove("v");
      if (method === "DELETE") return containers.delete(name);
      return [...containers].map(([Id, rest]) => ({ Id, ...rest }));
    }
    if (path.startsWith("/volumes?")) return { Volumes: [...labels.keys()].map(shown) };
    if (method === "POST") {
      const { Name, Labels } = body as { Name: string; Labels: Labels };
      create(Name, Labels);
      return shown(Name);
    }
    if (!labels.has(name)) throw new EngineError(404, "no such volume");
    return method === "GET" ? shown(name) : remove(name) ?? {};
  };
  create("v", { [ANONYMOUS_LABEL]: "", own: "1" });
  Deno.writeTextFileSync(`${root}/v/_data/row`, "1");
  const { ino } = Deno.statSync(`${root}/v/_data`);
  return {
    ...{ root, labels, containers },
    /** The connection of a new agent, which ends after `calls` requests. */
    agent: (calls = Infinity): EngineApi => ({
      socket: "",
      version: () => Promise.resolve("1.51"),
      request: (...call) =>
        Promise.try(() => {
          if (calls-- <= 0) throw new Error("killed");
          return Response.json(answer(...call));
        }),
    }),
    hasItsFolder() {
      assert.equal(Deno.statSync(`${root}/v/_data`).ino, ino);
      assert.deepEqual([...labels.keys()], ["v"]);
    },
    [Symbol.dispose]: () => Deno.removeSync(root, { recursive: true }),
  };
}

Deno.test("a volume gets new labels and keeps its folder, wherever the agent is killed", async () => {
  for (let calls = 0, isDone = false; !isDone; calls++) {
    using node = volumes();
    const add = { more: "2" };
    isDone = await relabel(node.agent(calls), "v", { add }).then(() => true, () => false);
    const next = node.agent();
    await inPlace(next);
    node.hasItsFolder();
    await relabel(next, "v", { add });
    node.hasItsFolder();
    assert.deepEqual(node.labels.get("v"), { own: "1", more: "2" });
  }
});

Deno.test("only the containers of ended tasks make way for new labels", async () => {
  const task = (id: string) => ({ [LABEL.owner]: "n", [LABEL.taskId]: id });
  const cases: [string, Labels, boolean][] = [
    ["exited", task("old"), true],
    ["created", task("own"), true],
    ["created", task("next"), false],
    ["running", task("own"), false],
    ["exited", {}, false],
  ];
  for (const [State, Labels, goes] of cases) {
    using node = volumes();
    const engine = node.agent();
    node.containers.set("c", { State, Labels });
    const hasBeenAway = watchFolders(engine, ["v"]);
    await relabel(engine, "v");
    assert.equal(node.containers.size, 1);
    await relabel(engine, "v", { removesTasks: true, own: "own" });
    node.hasItsFolder();
    assert.deepEqual(
      [!node.containers.has("c"), !(ANONYMOUS_LABEL in node.labels.get("v")!), hasBeenAway()],
      [goes, goes, goes],
    );
  }
});

Deno.test("the container for which the engine made the volume goes without it", async () => {
  using node = volumes();
  node.containers.set("maker", { State: "exited", Labels: { [LABEL.owner]: "n" } });
  await relabel(node.agent(), "v", { removesTasks: true });
  node.hasItsFolder();
  assert.equal(node.containers.size, 0);
});

Deno.test("data that a person has put into the volume meanwhile is not replaced", async () => {
  using node = volumes();
  await assert.rejects(relabel(node.agent(4), "v"));
  Deno.mkdirSync(`${node.root}/v/_data/new`, { recursive: true });
  await inPlace(node.agent());
  for (const path of ["v/_data/new", "v.fleet-relabel/_data/row"]) {
    Deno.statSync(`${node.root}/${path}`);
  }
});
