/** Tests that rights are checked on the result of a change, whichever request leads to it. */
import assert from "node:assert/strict";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { checkChange } from "../../src/api/access/changes.ts";
import { answerConnection } from "../../src/base/http/answer.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { personOf } from "../../src/model/user.ts";
import { specOf, withContainer, world } from "./accounts_world.ts";
import type { Answer } from "./accounts_world.ts";

const BIND = { Type: "bind", Source: "/etc", Target: "/host" };
const DATA = { Type: "volume", Source: "shop_data", Target: "/data" };
const BOUND = { DriverConfig: { Options: { type: "none", o: "bind", device: "/etc" } } };
const BACK = "&rollback=previous";
const set = (container: object) => (spec: ServiceSpec) => withContainer(spec, container);
const same = set({});

async function gives(expected: number, answer: Promise<Answer>, why = /^/): Promise<void> {
  const { status, text } = await answer;
  assert.equal(status, expected, text);
  assert.match(text, why);
}

/** A cluster in which an administrator has created the service `shop_web`. */
async function shop(container: Record<string, unknown> = {}) {
  const made = await world();
  await made.root("POST", "/services/create", specOf("shop_web", "shop", container));
  const change = (role: Parameters<typeof made.update>[0], edit = same, query = "") =>
    made.update(role, "shop_web", edit, query);
  return { ...made, change };
}

Deno.test("a deployer cannot drop a service's host access to change what it runs", async () => {
  for (const Mounts of [[BIND, DATA], [{ ...DATA, VolumeOptions: BOUND }]]) {
    const { change } = await shop({ Mounts });
    await gives(403, change("deployer", set({ Mounts: [DATA] })), /amounts to root/);
  }
});

Deno.test("a rollback regains neither host access nor a removed secret", async () => {
  const { root, change } = await shop();
  const { ID } = await root("POST", "/secrets/create", { Name: "key", Data: btoa("x") });
  const File = { Name: "s", UID: "0", GID: "0", Mode: 256 };
  const Secrets = [{ SecretID: ID, SecretName: "key", File }];
  for (const role of ["deployer", "maintainer"] as const) {
    for (const given of [{ Mounts: [BIND] }, { Secrets }, { Mounts: [DATA] }]) {
      await gives(200, change("administrator", set(given)));
      await gives(200, change("administrator", set({ Image: "nginx:2" })));
      await gives(200, change(role, same, BACK));
      await gives(200, change("administrator", set({ Mounts: [], Secrets: [] })));
      await gives(403, change(role, same, BACK));
    }
  }
});

Deno.test("an automatic rollback cannot be arranged to regain host access", async () => {
  for (const State of ["paused", "updating"]) {
    const { change, store, service } = await shop({ Mounts: [BIND] });
    await change("administrator", set({ Mounts: [] }));
    const object = { ...service("shop_web"), UpdateStatus: { State } };
    store.apply(store.index + 1, [{ table: "service", op: "update", object }] as never);
    const UpdateConfig = { FailureAction: "rollback" };
    await gives(403, change("deployer", (spec) => ({ ...spec, UpdateConfig })), /roll back/);
    await gives(200, change("deployer", set({ Env: ["A=1"] })));
  }
});

Deno.test("a check does not count for a later version of the service", async () => {
  const { store, service } = await shop();
  const { ID: id, Version, Spec: spec } = service("shop_web");
  const person = personOf(store.byName("user", "deployer")!);
  const args = { id, spec, version: Version.Index + 1 };
  assert.throws(() => checkChange(store, person, "service.update", args), /out of sequence/);
});

Deno.test("volumes that a deployer adds are marked for the node's check, and stay marked", async () => {
  const { as, change, service } = await shop({ Mounts: [DATA] });
  const mark = () => service("shop_web").Spec.Labels?.["io.fleet.plain-volumes"];
  await gives(200, change("deployer", set({ Env: ["A=1"] })));
  assert.equal(mark(), undefined);
  const File =
    "{services: {web: {image: x, volumes: ['data:/a', 'new:/b']}}, volumes: {data: {}, new: {}}}";
  const deploy = () => gives(200, as("deployer")("POST", "/fleet/stacks/shop/deploy", { File }));
  await deploy();
  assert.equal(mark(), "shop_new");
  const { Version } = service("shop_web");
  await deploy();
  assert.deepEqual(service("shop_web").Version, Version);
  await gives(200, change("deployer", (spec) => ({ ...spec, Labels: { [STACK_LABEL]: "shop" } })));
  await gives(200, change("maintainer"));
  assert.equal(mark(), "shop_new");
});

Deno.test("a deployer cannot widen the use of another stack's volume", async () => {
  const given = { ...DATA, Source: "bank_data", ReadOnly: true, VolumeOptions: { Subpath: "a" } };
  const { change } = await shop({ Mounts: [given] });
  await gives(200, change("deployer", set({ Env: ["A=1"] })));
  await gives(403, change("deployer", set({ Mounts: [{ ...given, ReadOnly: false }] })));
  await gives(403, change("deployer", set({ Mounts: [{ ...given, VolumeOptions: {} }] })));
});

Deno.test("only administrators choose drivers that act on the host", async () => {
  const { as, change } = await shop();
  const log = (Name: string, Options = {}) => (spec: ServiceSpec) => ({
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, LogDriver: { Name, Options } },
  });
  const loopback = { "syslog-address": "tcp://127.0.0.1:25" };
  for (const edit of [log("fluentd"), log("syslog", loopback), log("", loopback)]) {
    await gives(403, change("deployer", edit), /log driver/);
  }
  await gives(200, change("deployer", log("json-file", { "max-size": "1m" })));
  await gives(200, change("administrator", log("syslog")));
  await gives(200, change("deployer", set({ Image: "nginx:2" })));
  await gives(403, change("deployer", log("syslog", loopback)));
  const Labels = { [STACK_LABEL]: "shop" };
  const network = { Name: "shop_lan", Labels, Driver: "macvlan", Scope: "swarm" };
  await gives(403, as("deployer")("POST", "/networks/create", network));
});

Deno.test("a deployer cannot run or mount an image that another stack built", async () => {
  const { root, change } = await shop();
  const [built, digest] = ["127.0.0.1:2378/example.com/app", `sha256:${"a".repeat(64)}`];
  await root("POST", "/services/create", specOf("bank_app", "bank", { Image: built }));
  const names = [built, `example.com/app@${digest}`, "localhost:2378/bank/web", digest];
  for (const Image of names) {
    await gives(403, change("deployer", set({ Image })), /the image/);
    const Mounts = [{ Type: "image", Source: Image, Target: "/x" }];
    await gives(403, change("deployer", set({ Mounts })), /the image/);
  }
  for (const Image of ["127.0.0.1:2378/shop/web", "127.0.0.1:2378/tools", "bank/web"]) {
    await gives(200, change("deployer", set({ Image })));
  }
});

Deno.test("a deployer's services have names of their own stack", async () => {
  const { root, as } = await world();
  await root("POST", "/services/create", specOf("shop_eu_web", "shop_eu"));
  const create = (name: string, stacks = ["shop"]) =>
    as("d", { id: "d", name: "d", role: "deployer", stacks })(
      "POST",
      "/services/create",
      specOf(name, "shop"),
    );
  for (const name of ["bank_db", "fleet-proxy", "", "shop_eu_db"]) await gives(403, create(name));
  await gives(403, create("fleet-proxy", ["*"]));
  await gives(201, create("shop_db"));
});

Deno.test("a viewer who asks for an unknown volume gets 404", async () => {
  const { as, backend, store } = await world();
  const node = store.get("node", "node1")!;
  const object = { ...node, Status: { State: "ready" }, Description: { Volumes: true } };
  store.apply(store.index + 1, [{ table: "node", op: "update", object }] as never);
  backend.exchange = () =>
    Promise.resolve(answerConnection({
      status: 200,
      contentType: "application/json",
      body: ReadableStream.from([new TextEncoder().encode('{"Result":[]}\n')]),
    }));
  await gives(404, as("viewer")("GET", "/fleet/volumes/nothing"));
});
