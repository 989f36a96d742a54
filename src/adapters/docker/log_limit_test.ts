import assert from "node:assert/strict";
import type { EngineApi } from "./engine.ts";
import { EngineError } from "./engine_error.ts";
import { limited, LogLimit } from "./log_limit.ts";

const PLAIN = { Type: "json-file", Config: {} };
const LIMITED = { Type: "json-file", Config: { "max-size": "10m", "max-file": "5" } };

Deno.test("only a json-file log without anybody's max-size gets a limit", () => {
  const sized = { Type: "json-file", Config: { "max-size": "1g" } };
  const journal = { Type: "journald", Config: { tag: "x" } };
  assert.deepEqual(limited(undefined, PLAIN), LIMITED);
  assert.deepEqual(limited(PLAIN, journal), LIMITED);
  assert.deepEqual(limited(PLAIN, { ...sized, Type: "local" }), LIMITED);
  assert.deepEqual(
    limited({ Type: "", Config: { "max-file": "2" } }, { ...PLAIN, Config: { labels: "a" } })
      ?.Config,
    { "max-size": "10m", "max-file": "2", labels: "a" },
  );
  for (const defaults of [sized, journal]) assert.equal(limited(undefined, defaults), undefined);
  for (const own of [sized, journal]) assert.equal(limited(own, PLAIN), own);
  assert.equal(limited(PLAIN, sized), PLAIN);
});

Deno.test("the engine is probed once per start, and a refused probe fails no task", async () => {
  let [starts, probes, left, refuses] = [0, 0, 0, true];
  let LogConfig: object = PLAIN;
  const engine: EngineApi = {
    socket: "",
    version: () => Promise.resolve("1.41"),
    request: (method) => {
      if (method === "POST" && refuses) throw new EngineError(403, "denied by a plugin");
      if (method === "POST") [probes, left] = [probes + 1, 1];
      if (method === "DELETE") left = 0;
      return Promise.resolve(Response.json({ Id: "probe", HostConfig: { LogConfig } }));
    },
  };
  const limit = new LogLimit(engine, "node", () => starts);
  const host = async () => (await limit.add({ HostConfig: {} }, "app"))["HostConfig"];
  assert.deepEqual(await host(), {});
  refuses = false;
  assert.deepEqual(await Promise.all([host(), host()]), Array(2).fill({ LogConfig: LIMITED }));
  [starts, LogConfig] = [1, { Type: "journald" }];
  assert.deepEqual([await host(), probes, left], [{ LogConfig: undefined }, 2, 0]);
});
