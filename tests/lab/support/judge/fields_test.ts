import assert from "node:assert/strict";
import { diffFacts } from "./differences.ts";
import { exceptionFor } from "./exceptions.ts";
import { fieldFacts } from "./fields.ts";
import { parseScript } from "./script.ts";

/** The fields that differ without an exception. */
function diff(compose: object, fleet: object, script = "add web; compose up"): string[] {
  return diffFacts(
    fieldFacts("web", { Id: "a".repeat(64), ...compose }, { PROJECT: "p1" }),
    fieldFacts("web", { Id: "b".repeat(64), ...fleet }, { PROJECT: "p2" }),
    { hosts: 1, ranBefore: [], script: parseScript(script), said: { compose: "", fleet: "" } },
  ).filter((difference) => !exceptionFor(difference)).map(({ detail }) => detail!);
}

Deno.test("a field that the judge has never heard of is compared", () => {
  assert.deepEqual(diff({ New: { A: 0, B: [1] } }, { New: { B: [2] } }), ["New.A", "New.B"]);
});

Deno.test("ids, times, the project's name and kinds of emptiness make no difference", () => {
  const compose = { Name: "/p1-web-1", Created: "2026-01-01T00:00:00.1Z", A: null };
  assert.deepEqual(
    diff(compose, { Name: "/p2-web-1", Created: "2026-02-02T00:00:00Z", A: [] }),
    [],
  );
});

Deno.test("the order of a command counts, and so does a port without a value", () => {
  const compose = { Config: { Cmd: ["a", "b"], Env: ["A", "B"], ExposedPorts: { "80": {} } } };
  assert.deepEqual(diff(compose, { Config: { Cmd: ["b", "a"], Env: ["B", "A"] } }), [
    "Config.Cmd",
    "Config.ExposedPorts.80/tcp",
  ]);
});

Deno.test("no exception hides the loss of what the file says", () => {
  const container = (Dns: string[], size: string, mount: object) => ({
    HostConfig: { Dns, LogConfig: { Config: { "max-size": size } } },
    Mounts: [{ Destination: "/a", ...mount }],
  });
  assert.deepEqual(
    diff(
      container(["127.0.0.9"], "1m", { Name: "data", Mode: "ro,z", RW: false }),
      container(["10.0.0.1"], "10m", { Name: "other", Mode: "", RW: true }),
    ).map((path) => path.split(".").at(-1)),
    ["Dns", "max-size", "Name", "Mode", "RW"],
  );
});

Deno.test("a service that has had replicas need not have Compose's fields", () => {
  assert.deepEqual(diff({ A: 1 }, {}, "add web replicas; compose up"), []);
  assert.deepEqual(diff({ A: 1 }, {}, "add web; compose scale web=2; compose up"), []);
  assert.deepEqual(diff({ A: 1 }, {}, "add web; add db replicas; compose scale db=2"), ["A"]);
});
