/** Docker's API has numbers of 64 bits, and fleet stores 53. */
import assert from "node:assert/strict";
import { api } from "../cluster_api.ts";

/** The bodies are texts, because a number of JavaScript would lose the last digits. */
function cluster() {
  const { app, store, write } = api();
  const post = async (target: string, body: string) => {
    const init = { method: "POST", body, headers: { "content-type": "application/json" } };
    const response = await app(new Request(`http://fleet${target}`, init));
    const text = await response.text();
    return { status: response.status, said: text === "" ? {} : JSON.parse(text) };
  };
  const service = () => store.byName("service", "web")!;
  const spec = (task: string) =>
    `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"x"},${task}}}`;
  const create = (task: string) => post("/services/create", spec(task));
  const update = (task: string, version: number | string = service().Version.Index) =>
    post(`/services/web/update?version=${version}`, spec(task));
  return { app, write, post, service, create, update };
}

const CLOCKS = [
  17990518871234567n,
  1799051887123456789n,
  1799051887123456790n,
  10n ** 18n,
  2n ** 63n,
  2n ** 64n - 1n,
];

Deno.test("each new ForceUpdate of 64 bits changes the tasks once, and so does adding 1 to it", async () => {
  const { app, service, create, update } = cluster();
  await create('"ForceUpdate":0');
  const stored = () => service().Spec.TaskTemplate!.ForceUpdate!;
  for (const clock of CLOCKS) {
    const before = stored();
    const forced = await update(`"ForceUpdate": ${clock}`);
    assert.deepEqual(forced, { status: 200, said: { Warnings: null } });
    const after = stored();
    assert.notEqual(after, before, `${clock}`);
    assert.ok(Number.isSafeInteger(after), "0.5.0 can store it");

    await update(`"ForceUpdate":${clock}`);
    assert.equal(stored(), after, "the same value again is no change");

    const { Spec } = await (await app(new Request("http://fleet/services/web"))).json();
    await update(`"ForceUpdate":${Spec.TaskTemplate.ForceUpdate}`);
    assert.equal(stored(), after, "the value that was read is no change");
  }
  const before = stored();
  await update(`"ForceUpdate":${before + 1}`);
  assert.equal(stored(), before + 1);
});

Deno.test("a limit or a duration beyond 53 bits becomes the largest that fits, with a warning", async () => {
  const { service, create } = cluster();
  const { status, said } = await create(
    '"Resources":{"Limits":{"Pids":9223372036854775807}},"RestartPolicy":{"Window":31536000000000000}',
  );
  assert.equal(status, 201);
  const { Resources, RestartPolicy } = service().Spec.TaskTemplate!;
  assert.equal(Resources?.Limits?.Pids, Number.MAX_SAFE_INTEGER);
  assert.equal(RestartPolicy?.Window, Number.MAX_SAFE_INTEGER);
  assert.match(said.Warnings[0], /^Pids is 9007199254740991 instead of 9223372036854775807/);
  assert.match(said.Warnings[1], /^Window is /);
});

Deno.test("long numbers in texts stay as they are", async () => {
  const { post, service } = cluster();
  const Labels = { a: '{"ForceUpdate":1799051887123456789}', b: "1799051887123456789" };
  const spec = { Name: "web", Labels, TaskTemplate: { ContainerSpec: { Image: "x" } } };
  await post("/services/create", JSON.stringify(spec));
  assert.deepEqual(service().Spec.Labels, Labels);
});

Deno.test("a number that Docker refuses is refused", async () => {
  const { create } = cluster();
  for (const value of ["18446744073709551616", "-1799051887123456789", "1.5", "1e30"]) {
    const { status, said } = await create(`"ForceUpdate":${value}`);
    assert.equal(status, 400, value);
    assert.match(said.message, /^TaskTemplate.ForceUpdate: expected (a whole number|>=0)/);
  }
});

Deno.test("a version of 64 bits is out of sequence, like any other wrong version", async () => {
  const { create, update } = cluster();
  await create('"ForceUpdate":0');
  const { said } = await update('"ForceUpdate":1', "18446744073709551615");
  assert.match(said.message, /update out of sequence/);
});

Deno.test("the cluster's settings take numbers of 64 bits", async () => {
  const { app, post } = cluster();
  const swarm = async () => await (await app(new Request("http://fleet/swarm"))).json();
  const { Version } = await swarm();
  const body = '{"Raft":{"KeepOldSnapshots":18446744073709551615},' +
    '"CAConfig":{"ExternalCAs":[{"URL":"https://ca"}]}}';
  assert.equal((await post(`/swarm/update?version=${Version.Index}`, body)).status, 200);
  assert.equal((await swarm()).Spec.Raft.KeepOldSnapshots, Number.MAX_SAFE_INTEGER);
});

Deno.test("certificates can last for years", async () => {
  const { app, post } = cluster();
  const swarm = async () => await (await app(new Request("http://fleet/swarm"))).json();
  const setExpiry = async (ns: string) =>
    await post(
      `/swarm/update?version=${(await swarm()).Version.Index}`,
      `{"CAConfig":{"NodeCertExpiry":${ns},"ExternalCAs":[{"URL":"https://ca"}]}}`,
    );
  const year = "31536000000000000";
  assert.equal((await setExpiry(year)).status, 200);
  assert.equal(`${(await swarm()).Spec.CAConfig.NodeCertExpiry}`, year);
  await setExpiry("9223372036854775807");
  const shown = BigInt(`${(await swarm()).Spec.CAConfig.NodeCertExpiry}`);
  assert.ok(shown > BigInt(year) && shown < 2n ** 63n, "Go can read it");
});
