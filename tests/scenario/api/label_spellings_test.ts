/** The other spelling of a label gives nobody rights that the first spelling does not. */
import assert from "node:assert/strict";
import { grantedSettings } from "@/src/adapters/docker/setting_request.ts";
import { settingLabels } from "@/src/model/containers/container_settings.ts";
import { withLabelsForNode } from "@/src/core/dispatcher/task_labels.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { grantedAccess, isPrivileged } from "@/src/model/access/host_access.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { makeTask } from "../../support/make_task.ts";
import { specOf, withContainer, world } from "../access/accounts_world.ts";

const OTHER = { "io.fleet.privileged": "true" };
const labelled = (spec: ServiceSpec, labels: object) => ({
  ...spec,
  Labels: { ...spec.Labels, ...labels },
});

async function cluster() {
  const made = await world();
  const write = (change: (tx: Transaction) => void) => {
    const tx = new Transaction(made.store, 0);
    change(tx);
    made.store.apply(made.store.index + 1, tx.changes());
  };
  const sent = (name: string) => {
    const { ID: ServiceID, Spec } = made.service(name);
    const ServiceAnnotations = { Name: name, Labels: Spec.Labels! };
    const task = { ...makeTask("t1"), ServiceID, Spec: Spec.TaskTemplate!, ServiceAnnotations };
    return withLabelsForNode(made.store, task);
  };
  const runsPrivileged = (name: string) =>
    isPrivileged(grantedAccess(sent(name).Spec.ContainerSpec!));
  return { ...made, write, sent, runsPrivileged };
}

Deno.test("host access is refused under both spellings, and reaches nodes in the first", async () => {
  const { root, as, service, sent, runsPrivileged } = await cluster();
  const spec = labelled(specOf("a", "shop", { Labels: OTHER }), { "io.fleet.drain": "1s" });
  await assert.rejects(root("POST", "/services/create", spec), /not allowed on this cluster/);
  await root("POST", "/fleet/policy", { Privileged: true, Devices: true });
  for (const Labels of [OTHER, { "io.fleet.devices": "/dev/fuse" }]) {
    const made = await as("deployer")(
      "POST",
      "/services/create",
      specOf("shop_b", "shop", { Labels }),
    );
    assert.match(made.text, /amounts to root/);
  }
  const Labels = { ...OTHER, "fleet.privileged": "false" };
  const both = await as("deployer")(
    "POST",
    "/services/create",
    specOf("shop_b", "shop", { Labels }),
  );
  assert.match(both.text, /only fleet.privileged counts/);
  assert.equal(runsPrivileged("shop_b"), false);
  await root("POST", "/services/create", spec);
  assert.equal(runsPrivileged("a"), true);
  assert.equal(sent("a").ServiceAnnotations?.Labels?.["fleet.drain"], "1s");
  assert.deepEqual(service("a").Spec.TaskTemplate?.ContainerSpec?.Labels, OTHER);
});

Deno.test("labels that an older manager stored unchecked give no rights later", async () => {
  const { root, update, service, write, runsPrivileged } = await cluster();
  await root("POST", "/fleet/policy", { Privileged: true });
  await root(
    "POST",
    "/services/create",
    labelled(specOf("x", "other"), { "fleet.domain": "x.lan" }),
  );
  await root("POST", "/services/create", specOf("a", "shop"));
  const domain = { "io.fleet.domain": "x.lan/login" };
  const Spec = labelled(withContainer(service("a").Spec, { Labels: OTHER }), domain);
  write((tx) => tx.update("service", { ...service("a"), Spec }));
  const Mode = { Replicated: { Replicas: 3 } };
  const scaled = await update("deployer", "a", (spec) => ({ ...spec, Mode }));
  assert.match(scaled.text, /io.fleet.domain is ignored.*io.fleet.privileged is ignored/);
  assert.equal(runsPrivileged("a"), false);
  assert.equal(service("a").Domains, undefined);
  const change = (text: string) =>
    update(
      "deployer",
      "a",
      (spec) => labelled(withContainer(spec, { Labels: {} }), { "io.fleet.domain": text }),
    );
  assert.match((await change("x.lan/login a.lan")).text, /x.lan leads to the service x/);
  assert.equal((await change("a.lan")).status, 200);
  assert.deepEqual(service("a").Domains?.map(({ Host }) => Host), ["a.lan"]);
});

Deno.test("container settings that reach the host need an administrator and a check", async () => {
  const { root, as, update, service, write, sent } = await cluster();
  const create = (Labels: Record<string, string>) =>
    as("deployer")("POST", "/services/create", specOf("shop_b", "shop", { Labels }));
  const Labels = settingLabels({ uts: "host", runtime: "runc", annotations: { a: "b" } });
  assert.match(
    (await create(Labels)).text,
    /annotations.*runtime runc.*host name.*amounts to root/,
  );
  assert.match((await create({ "io.fleet.setting.tmpfs": '["/a:bind"]' })).text, /write it like/);
  assert.equal((await create(settingLabels({ shm_size: 1 }))).status, 201);
  await root("POST", "/services/create", specOf("a", "shop", { Labels }));
  assert.equal(grantedSettings(sent("a")).uts, "host");

  // An older manager stores the labels for anyone, and scaling does not make them count.
  const Spec = withContainer(service("shop_b").Spec, { Labels });
  write((tx) => tx.update("service", { ...service("shop_b"), Spec }));
  await update(
    "deployer",
    "shop_b",
    (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 3 } } }),
  );
  assert.throws(() => grantedSettings(sent("shop_b")), /without a check of rights/);
});

Deno.test("a deployer's stack is refused with one command that allows all of it", async () => {
  const { as } = await world();
  const File = "services: {a: {image: x, uts: host, gpus: all}, b: {image: x, privileged: true}}";
  const { text } = await as("deployer")("POST", "/fleet/stacks/shop/deploy", { File });
  assert.match(
    text,
    /shop_a .*gpu.*host name.*shop_b .*--host-access deployers --devices --privileged/,
  );
});
