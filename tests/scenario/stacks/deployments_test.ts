/** Tests the records of deployments and rollbacks to them, through the real API routes. */
import assert from "node:assert/strict";
import { forgetSuperseded } from "@/src/core/orchestrator/superseded.ts";
import { deploymentVerdict } from "@/src/features/stacks/verdict/core/deployment_verdict.ts";
import { timeMs } from "@/src/model/meta.ts";
import {
  MAX_ABORTED_VERSIONS,
  MAX_STACK_VERSIONS,
} from "@/src/features/stacks/records/model/stack.ts";
import type { StackVersion } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { makeTask } from "../../support/make_task.ts";
import { withContainer, world } from "../access/accounts_world.ts";

const SHOP = "/fleet/stacks/shop";
const PLAIN = "services: {web: {image: 'nginx:1'}}";
const withFiles = (source: string) =>
  `services: {web: {image: 'nginx:1', configs: [page], secrets: [pw]}}
configs: {page: {${source}}}
secrets: {pw: {${source}}}`;
/** The cluster cannot read these files, so only a version can give their data. */
const File = withFiles("file: ./x");
const pinned = (letter: string) => `nginx:1@sha256:${letter.repeat(64)}`;

async function cluster() {
  const made = await world();
  const { root, update } = made;
  const deploy = (File: string) => root("POST", `${SHOP}/deploy`, { File });
  return {
    ...made,
    deploy,
    /** Stores a version without a folder, with `letter` in each file and in the digest. */
    async deployFiles(letter: string): Promise<number> {
      await deploy(withFiles(`content: ${letter}`));
      const image = { Image: pinned(letter) };
      await update("administrator", "shop_web", (spec) => withContainer(spec, image));
      const version = { File, Warnings: [], Output: "" };
      const services = [{ Name: "shop_web", Changed: false }];
      const call = { name: "shop", author: "root", version, services };
      return (await made.backend.call("stack.deploy", call)).number;
    },
    versions: (): Promise<StackVersion[]> => root("GET", `${SHOP}/versions?all=1`),
  };
}

Deno.test("a deployer's rollback restores configs and digests, and names a changed secret", async () => {
  const { deployFiles, as, root, service, store } = await cluster();
  const From = await deployFiles("a");
  await deployFiles("b");
  const { status, text } = await as("deployer")("POST", `${SHOP}/deploy`, { File, From });
  assert.equal(status, 200, text);
  const { Image, Configs, Secrets } = service("shop_web").Spec.TaskTemplate!.ContainerSpec!;
  assert.equal(Image, pinned("a"));
  assert.equal(store.get("config", Configs![0]!.ConfigID!)!.Spec.Data, btoa("a"));
  assert.equal(store.get("secret", Secrets![0]!.SecretID!)!.Spec.Data, btoa("b"));
  const { Warnings } = await root("GET", `${SHOP}/versions/latest/record`);
  assert.match(Warnings.join(), /^secret shop_pw has changed since version 2, and stays/);
  await root("DELETE", "/configs/shop_page.v1");
  const { Notes } = await root("POST", `${SHOP}/plan`, { File, From });
  assert.match(Notes[0], /^config shop_page has changed .* its old data was removed/);
});

Deno.test("an old config stays as long as a version needs it", async () => {
  const { deployFiles, deploy, store } = await cluster();
  for (const letter of "abc") await deployFiles(letter);
  const { ID } = store.byName("config", "shop_page.v1")!;
  assert.deepEqual(forgetSuperseded(store, "config", ID), []);
  for (let i = 0; i < MAX_STACK_VERSIONS; i++) await deploy(`${PLAIN} # ${i}`);
  assert.equal(forgetSuperseded(store, "config", ID).length, 1);
});

Deno.test("aborted deployments displace no version, and are no target of a rollback", async () => {
  const { deploy, root, versions } = await cluster();
  await deploy(PLAIN);
  for (let i = 0; i < MAX_STACK_VERSIONS; i++) {
    await root("POST", `${SHOP}/aborted`, { File, Reason: "not built" });
  }
  assert.equal((await versions()).length, MAX_ABORTED_VERSIONS + 1);
  assert.equal((await versions()).find(({ Previous }) => Previous)?.Version, 1);
  assert.equal((await root("GET", `${SHOP}/versions/latest`)).File, PLAIN);
  assert.equal((await root("GET", `${SHOP}/versions`)).length, 1);
});

Deno.test("a viewer sees a deployment's result, but neither warnings nor output", async () => {
  const { as, root } = await cluster();
  const log = { Warnings: ["hunter2"], Output: "hunter2", Reason: "hunter2" };
  await root("POST", `${SHOP}/aborted`, { File, ...log });
  const { text } = await as("viewer")("GET", `${SHOP}/versions?all=1`);
  assert.match(text, /"Result":"aborted","WarningCount":1/);
  assert.doesNotMatch(text + JSON.stringify(await root("GET", "/configs/shop.history")), /hunter2/);
  for (const path of ["/fleet/stacks", SHOP, `${SHOP}/deployments/1`]) {
    const answer = await as("viewer")("GET", path);
    assert.equal(answer.status, 200, path);
    assert.doesNotMatch(answer.text, /hunter2/, path);
  }
  assert.equal((await as("viewer")("GET", `${SHOP}/versions/1/record`)).status, 403);
  assert.match((await as("deployer")("GET", `${SHOP}/versions/1/record`)).text, /hunter2/);
});

Deno.test("an output that does not fit loses its middle, and the file stays whole", async () => {
  const { root } = await cluster();
  await root("POST", `${SHOP}/aborted`, {
    File,
    Reason: "no",
    Output: `first${"€".repeat(900_000)}last`,
  });
  const { Output } = await root("GET", `${SHOP}/versions/1/record`);
  assert.equal(Output.replaceAll("€", ""), "first\n[too long: the middle is left out]\nlast");
  assert.equal((await root("GET", `${SHOP}/versions/1`)).File, File);
});

Deno.test("the leader's verdict follows the tasks and the update", async () => {
  const { deploy, service, store, write } = await cluster();
  await deploy(PLAIN);
  const kept = store.get("deployment", "shop.1")!;
  const after = (seconds: number) => {
    const { Result, Reason } =
      deploymentVerdict(store, kept, timeMs(kept.CreatedAt) + seconds * 1000).next;
    return Result === "deploying" ? undefined : { Result, ...(Reason && { Reason }) };
  };
  const { ID: ServiceID, Spec } = service("shop_web");
  const setTask = (status: Omit<Task["Status"], "Timestamp">) =>
    write((tx) =>
      tx.update("task", {
        ...tx.get("task", "t")!,
        Status: { ...status, Timestamp: kept.CreatedAt },
      })
    );
  assert.equal(after(10), undefined);
  write((tx) => tx.create("task", makeTask("t", { ServiceID, Spec: Spec.TaskTemplate! })));
  setTask({ State: "pending", Err: "no suitable node" });
  assert.equal(after(599), undefined);
  assert.equal(
    after(600)?.Reason,
    'shop_web: did not converge within 600 s, with the error "no suitable node"',
  );
  setTask({ State: "running", Message: "unhealthy" });
  assert.match(after(10)?.Reason ?? "", /^shop_web: it runs, but is unhealthy/);
  setTask({ State: "running" });
  assert.deepEqual([after(1), after(10)], [undefined, { Result: "converged" }]);
  const UpdateStatus = { State: "rollback_completed", Message: "rollback completed" } as const;
  write((tx) => tx.update("service", { ...service("shop_web"), UpdateStatus }));
  assert.deepEqual(after(10), { Result: "failed", Reason: "shop_web: rollback completed" });
  await deploy(`${PLAIN} # next`);
  assert.equal(store.get("deployment", "shop.1")!.Result, "replaced");
});

Deno.test("a viewer who waits for a change of a stack hears of its own changes only", async () => {
  const { deploy, as, root, update } = await cluster();
  await deploy(PLAIN);
  const mark = async (query = "") =>
    JSON.parse((await as("viewer")("GET", `${SHOP}/changes${query}`)).text).Mark;
  const first = await mark();
  const next = mark(`?after=${first}`);
  await root("POST", "/fleet/stacks/blog/deploy", { File: PLAIN });
  assert.equal(await mark(), first);
  await update("administrator", "shop_web", (spec) => withContainer(spec, { Image: "nginx:2" }));
  assert.notEqual(await next, first);
  assert.equal(await mark(`?after=${first}`), await next);
});

Deno.test("a run beside the first deployment of its stack uses that one's network", async () => {
  const { deploy, root, write, service, backend } = await cluster();
  const ready = { State: "ready" } as const;
  write((tx) => [...tx.all("node")].map((node) => tx.update("node", { ...node, Status: ready })));
  const Run = { Service: "web", Name: "web-run-1", Detach: true };
  const call = backend.call.bind(backend);
  backend.call = async (method, ...rest) => {
    if (method === "stack.run") await deploy(PLAIN);
    return await call(method, ...rest);
  };
  await root("POST", `${SHOP}/deploy`, { File: PLAIN, Run });
  const [own, other] = ["shop_web", "shop_web-run-1"].map((name) =>
    service(name).Spec.TaskTemplate!.Networks![0]!.Target
  );
  assert.equal(own, other);
});
