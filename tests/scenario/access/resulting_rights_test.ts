/** Tests that rights are checked on the result of a change, whichever request leads to it. */
import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { checkChange } from "@/src/core/access/changes.ts";
import { checkName } from "@/src/core/access/own_files.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { personOf } from "@/src/features/accounts/model/user.ts";
import { type Answer, specOf, withContainer, world } from "./accounts_world.ts";

const BIND = { Type: "bind", Source: "/etc", Target: "/host" };
const DATA = { Type: "volume", Source: "shop_data", Target: "/data" };
const BOUND = { DriverConfig: { Options: { type: "none", o: "bind", device: "/etc" } } };
const DIGEST = `sha256:${"a".repeat(64)}`;
const BACK = "&rollback=previous";
const set = (container: object) => (spec: ServiceSpec) => withContainer(spec, container);
const same = set({});
const secrets = (...ids: string[]) => ({
  Secrets: ids.map((id) => ({
    SecretID: id,
    SecretName: "key",
    File: { Name: id, UID: "0", GID: "0", Mode: 256 },
  })),
});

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
  const storeImage = (Name: string, Tags: string[]) => {
    const object = { ID: Name, Name, Tags, Digest: DIGEST, Blobs: [], Manifests: [], Nodes: [] };
    made.store.apply(made.store.index + 1, [{ table: "image", op: "create", object }] as never);
  };
  return { ...made, change, storeImage };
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
  for (const role of ["deployer", "maintainer"] as const) {
    for (const given of [{ Mounts: [BIND] }, secrets(ID), { Mounts: [DATA] }]) {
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

Deno.test("a deployer cannot run the engine's copy of a build whose stack is down", async () => {
  const { write, change, storeImage } = await shop();
  storeImage("bank/api", ["latest"]);
  write((tx) => tx.create("stack", { ID: "bank", Rules: "compose", Data: [] }));
  await gives(403, change("deployer", set({ Image: "bank-api" })), /the image/);
  await gives(200, change("deployer", set({ Image: "bank-holidays" })));
});

Deno.test("a deployer cannot run or mount an image that another stack built", async () => {
  const { root, change, storeImage } = await shop();
  storeImage("tools", ["latest"]);
  const built = "127.0.0.1:2378/example.com/app";
  await root("POST", "/services/create", specOf("bank_app", "bank", { Image: built }));
  const Image = "127.0.0.1:2378/bank/api";
  await root("POST", "/services/create", specOf("bank_api", "bank", { Image }));
  const names = [built, `example.com/app@${DIGEST}`, "localhost:2378/bank/web", DIGEST];
  names.push("bank-api", "docker.io/library/bank-api:latest");
  for (const Image of names) {
    await gives(403, change("deployer", set({ Image })), /the image/);
    const Mounts = [{ Type: "image", Source: Image, Target: "/x" }];
    await gives(403, change("deployer", set({ Mounts })), /the image/);
  }
  for (const Image of ["127.0.0.1:2378/shop/web", "127.0.0.1:2378/tools", "bank/web"]) {
    await gives(200, change("deployer", set({ Image })));
  }
});

Deno.test("an image with a name of its own belongs to the stack that runs it", async () => {
  const [own, banks] = ["127.0.0.1:2378/acme/web", "127.0.0.1:2378/acme/ledger"];
  const { as, root, change } = await shop({ Image: own });
  await gives(200, change("deployer", set({ Image: "nginx:2" })));
  await gives(200, change("maintainer", same, BACK));
  const worker = specOf("shop_worker", "shop", { Image: own });
  await gives(201, as("deployer")("POST", "/services/create", worker));
  await root("POST", "/services/create", specOf("bank_app", "bank", { Image: banks }));
  await gives(403, change("deployer", set({ Image: banks })));
  await gives(200, change("administrator", set({ Image: "127.0.0.1:2378/bank/web" })));
  await gives(200, change("administrator", set({ Image: own })));
  await gives(403, change("deployer", same, BACK));
});

Deno.test("a deployer cannot claim the name of a future build or of a public image", async () => {
  const { change, storeImage } = await shop();
  storeImage("docker.io/library/postgres", []);
  for (const name of ["ledger", `docker.io/library/postgres@${DIGEST}`]) {
    await gives(403, change("deployer", set({ Image: `127.0.0.1:2378/${name}` })));
  }
  await gives(200, change("deployer", set({ Image: `postgres@${DIGEST}` })));
});

/** A cluster in which an administrator has rotated a secret of `shop_web` that is in no stack. */
async function rotated() {
  const made = await shop();
  const { root, change, store } = made;
  const { ID: old } = await root("POST", "/secrets/create", { Name: "key", Data: btoa("x") });
  await gives(200, change("administrator", set(secrets(old))));
  const version = store.get("secret", old)!.Version.Index;
  await root("POST", `/fleet/secrets/${old}/rotate?version=${version}`, { Data: btoa("y") });
  return { ...made, old, current: store.byName("secret", "key")!.ID };
}

Deno.test("a maintainer's rollback after a rotation keeps the new data", async () => {
  const { change, store, current } = await rotated();
  await gives(200, change("maintainer", same, BACK));
  const { Secrets } = store.byName("service", "shop_web")!.Spec.TaskTemplate!.ContainerSpec!;
  assert.equal(Secrets![0]!.SecretID, current);
  await gives(200, change("maintainer", same, BACK));
});

Deno.test("a deployer gets no version of a secret that the service never had", async () => {
  const { root, update, old, current } = await rotated();
  await root("POST", "/services/create", specOf("shop_new", "shop", secrets(current)));
  await gives(403, update("deployer", "shop_new", set(secrets(old))));
});

Deno.test("a forged label does not make a removed secret a version of an own one", async () => {
  const { root, change, current } = await rotated();
  const Labels = { [STACK_LABEL]: "shop", "io.fleet.superseded-by": current };
  const { ID } = await root("POST", "/secrets/create", { Name: "shop_k", Labels, Data: btoa("x") });
  await gives(200, change("administrator", set(secrets(ID))));
  await gives(403, change("deployer", same, BACK));
});

Deno.test("a deployer updates a stack with a database, and returns to its first file", async () => {
  const file = (version: number) => `
    services:
      db: {image: "postgres:${version}", volumes: ["data:/data"], configs: [settings]}
    volumes: {data: {}}
    configs: {settings: {content: "version ${version}"}}`;
  // An administrator's volumes have no mark, like those of older releases.
  for (const first of ["deployer", "administrator"]) {
    const { as, update, service } = await world();
    const [ask, path] = [as("deployer"), "/fleet/stacks/shop"];
    await gives(200, as(first)("POST", `${path}/deploy`, { File: file(16) }));
    const plan = await ask("POST", `${path}/plan`, { File: file(17) });
    assert.deepEqual(JSON.parse(plan.text).Missing, []);
    assert.doesNotMatch(plan.text, /plain-volumes/);
    await gives(200, ask("POST", `${path}/deploy`, { File: file(17) }));
    const kept = JSON.parse((await ask("GET", `${path}/versions/1`)).text);
    await gives(200, ask("POST", `${path}/deploy`, kept));
    assert.match(service("shop_db").Spec.TaskTemplate!.ContainerSpec!.Image!, /^postgres:16/);
    await gives(200, update("maintainer", "shop_db", same, BACK));
  }
});

Deno.test("a stack's earlier file gives a deployer no host access back", async () => {
  const { as, root } = await world();
  const path = "/fleet/stacks/shop";
  for (const volumes of ["['/etc:/host']", "[]"]) {
    const File = `services: {web: {image: x, volumes: ${volumes}}}`;
    await root("POST", `${path}/deploy`, { File });
  }
  const kept = await root("GET", `${path}/versions/1`);
  await gives(403, as("deployer")("POST", `${path}/deploy`, kept), /amounts to root/);
});

Deno.test("checkName judges a name without the cluster's state", () => {
  const person = { id: "d", name: "d", role: "deployer", stacks: ["shop"] } as const;
  checkName(person, specOf("shop_key", "shop"), "secret");
  assert.throws(() => checkName(person, specOf("bank_key", "shop"), "secret"), /name of its stack/);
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

Deno.test("a deployer's network cannot draw the hosts' traffic to public addresses", async () => {
  const { as } = await world();
  const file = (subnet: string) => ({
    File: `
      services: {web: {image: x}}
      networks: {default: {ipam: {config: [{subnet: ${subnet}}]}}}`,
  });
  const [ask, path] = [as("deployer"), "/fleet/stacks/shop"];
  for (const subnet of ["203.0.113.0/24", "172.0.0.0/8"]) {
    await gives(403, ask("POST", `${path}/deploy`, file(subnet)));
    await gives(200, ask("POST", `${path}/plan`, file(subnet)), /public addresses/);
  }
  await gives(200, ask("POST", `${path}/deploy`, file("172.28.0.0/16")));
});
