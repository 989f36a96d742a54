/** What programs get from the public routes, and what fleet's own clients get. */
import assert from "node:assert/strict";
import { Ajv } from "ajv";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import { FleetClient } from "@/client/mod.ts";
import { connect } from "@/src/client/client.ts";
import type { Person } from "@/src/model/access/person.ts";
import { storeWith } from "../../support/problem_state.ts";
import { api } from "../cluster_api.ts";
import { filledCluster } from "../filled_cluster.ts";

const OPENAPI = new URL("../../../docs/openapi.json", import.meta.url);
const BUILD = { version: "1.2.3", commit: "c", buildKind: "npm", denoVersion: "2" };

/** A cluster with apps, and a volume whose backup has failed. */
async function cluster(): Promise<Awaited<ReturnType<typeof filledCluster>>> {
  const made = await filledCluster({ projects: true, backend: { build: BUILD } as never });
  const LastBackup = { ID: "j", NodeID: "node1", At: "2026-01-01T00:00:00Z", Problem: "disk full" };
  storeWith({ volume: [{ ID: "db", Places: [{ NodeID: "node1" }], LastBackup }] }, made.store);
  return made;
}

/** The schema also refuses each field that it does not name. */
function closed(_key: string, value: { properties?: object }): object {
  return value?.properties ? { ...value, additionalProperties: false } : value;
}

Deno.test("a public route answers with the fields of its schema, and no others", async () => {
  const { send } = await cluster();
  const { paths } = JSON.parse(Deno.readTextFileSync(OPENAPI), closed);
  const ajv = new Ajv();
  for (const path of Object.keys(paths)) {
    for (const method of Object.keys(paths[path])) {
      const response = await send(method, path.replace("{name}", "db"));
      const answer = await response.json();
      assert.equal(response.status, 200, `${path}: ${answer.message}`);
      const { schema } = paths[path][method].responses[200].content["application/json"];
      assert.ok(ajv.validate(schema, answer), `${path}: ${ajv.errorsText()}`);
    }
  }
});

Deno.test("the published client gets the public answer, and fleet's own client all", async () => {
  const { app } = await cluster();
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, app);
  const host = `tcp://127.0.0.1:${server.addr.port}`;
  const params = { name: "db" };
  const volume = await new FleetClient({ host }).call("GET /fleet/volumes/{name}", { params });
  assert.deepEqual(volume.LastBackup, { At: "2026-01-01T00:00:00Z", Problem: "disk full" });
  assert.ok(!("Places" in volume));
  assert.ok("Places" in await connect(host, "none").get<object>("/fleet/volumes/db"));
});

Deno.test("the commands that print JSON print the public answers", async () => {
  const { app, send } = await cluster();
  await using agent = new FakeAgent(({ path, headers }) =>
    app(new Request(`http://fleet${path}`, { headers }))
  );
  const printed = async (...words: string[]) =>
    JSON.parse((await runFleet(words, { host: agent.host })).out);
  const answer = async (path: string) => await (await send("GET", path)).json();
  assert.deepEqual(await printed("volume", "inspect", "db"), [await answer("/fleet/volumes/db")]);
  const status = await printed("status", "--json");
  assert.deepEqual(status, { ...await answer("/fleet/status"), At: status.At });
});

Deno.test("a public answer that no majority has confirmed says so", async () => {
  const { app, backend, store } = api({ projects: true });
  backend.read = (look) => Promise.resolve({ value: look(store, Date.now()), stale: true });
  const response = await app(new Request("http://fleet/fleet/status"));
  assert.equal(response.headers.get("fleet-stale"), "true");
  assert.equal((await response.json()).HasLeader, false);
});

Deno.test("an older command line gets one sentence where it would misread the answers", async () => {
  const { app, store } = await cluster();
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, app);
  const address = `127.0.0.1:${server.addr.port}`;
  const ask = async (method: string, path: string) =>
    await (await fetch(`http://${address}/fleet/${path}`, { method })).json();
  const jobs = ["move", "backup", "check", "restore", "use-copy", "update"];
  const { index } = store;
  const answers = [await ask("GET", "volumes"), await ask("POST", "stacks/shop/move")];
  for (const job of jobs) answers.push(await ask("POST", `volumes/db/${job}`));
  for (const { message } of answers) {
    assert.match(message, /has changed: use a command line of the agent's version/);
  }
  assert.equal(store.index, index);
  assert.ok("Volumes" in await ask("GET", "volumes?brief=true"));
  assert.ok("Kept" in await connect(`tcp://${address}`, "none").get<object>("/fleet/volumes"));
});

Deno.test("a route that is gone gets one sentence, whatever the account's role is", async () => {
  const { appOf } = api();
  for (const person of [undefined, { name: "vic", role: "viewer" } as Person]) {
    const response = await appOf("vic", person)(new Request("http://fleet/fleet/gone"));
    assert.equal(response.status, 404);
    const { message } = await response.json();
    assert.match(message, /no route GET \/fleet\/gone: use a command line of the agent's version/);
  }
});
