/** Tests the variables and files of pasted stacks, through the real API routes. */
import assert from "node:assert/strict";
import { clusterOf } from "@/src/model/view.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { unpack } from "@/src/model/project_files/packed_files.ts";
import type { ProjectEntry } from "@/src/model/stacks/stack_project.ts";
import { MAX_STACK_VERSIONS } from "@/src/features/stacks/records/model/stack.ts";
import { withContainer, world } from "../access/accounts_world.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { levelsFor } from "@/src/model/upgrade/levels.ts";

const SHOP = "/fleet/stacks/shop";
const PROJECT = `${SHOP}/versions/latest/project`;
const web = (lines: string) => `services:\n  web:\n    image: nginx:1\n    ${lines}\n`;
const open = (Name: string, Value: string) => ({ Name, Value });
const secret = (Name: string, Value: string) => ({ Name, Value, Secret: true });
const request = (File: string, Variables: ProjectEntry[] = [], Files: ProjectEntry[] = []) => ({
  File,
  Project: { Variables, Files },
});
const File = web(`env_file: [.env, db.env]
    environment: {URL: "pg://app:\${PW}@db"}
    secrets: [pw]
secrets: {pw: {content: $PW}}`);
const withPassword = (value: string) =>
  request(File, [open("MODE", "a 'b' $c"), secret("PW", value)], [secret("db.env", "KEY=tulip")]);

async function cluster() {
  const made = await world();
  return {
    ...made,
    container: () => made.service("shop_web").Spec.TaskTemplate!.ContainerSpec!,
    deploy: (body: object) => made.root("POST", `${SHOP}/deploy`, body),
  };
}

Deno.test("secret values reach the tasks, and no answer to another role", async () => {
  const { as, container, update } = await cluster();
  const deployer = as("deployer");
  const answers = [await deployer("POST", `${SHOP}/deploy`, withPassword("tulip1"))];
  const scaled = await update(
    "maintainer",
    "shop_web",
    (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 3 } } }),
  );
  assert.deepEqual(container().Env, [
    "KEY=tulip",
    "MODE=a 'b' $c",
    "PW=tulip1",
    "URL=pg://app:tulip1@db",
  ]);
  const plan = await deployer("POST", `${SHOP}/plan`, {
    ...withPassword("tulip2"),
    ShowValues: true,
  });
  assert.match(plan.text, /PW changes, URL changes/);
  const unmarked = request(File, [{ Name: "PW", Secret: false }], [{ Name: "db.env" }]);
  answers.push(scaled, plan, await deployer("POST", `${SHOP}/deploy`, unmarked));
  for (const end of ["", "/project", "/record"]) {
    answers.push(await deployer("GET", `${SHOP}/versions/latest${end}`));
  }
  for (const role of ["viewer", "maintainer", "deployer"]) {
    answers.push(await as(role)("GET", "/services"));
  }
  for (const { status, text } of answers) {
    assert.equal(status, 200, text);
    assert.doesNotMatch(text, /tulip/);
  }
  assert.match(answers.at(-1)!.text, /MODE=a/);
  assert.equal((await as("viewer")("GET", PROJECT)).status, 403);
  assert.equal((await deployer("GET", PROJECT.replace("shop", "blog"))).status, 403);
});

Deno.test("an edit keeps the stored values, and a rollback has those of its version", async () => {
  const { deploy, root, container, as, write } = await cluster();
  await deploy(withPassword("first"));
  await deploy(withPassword("second"));
  assert.equal((await deploy({ File, Project: await root("GET", PROJECT) })).Version, 2);
  assert.equal((await deploy({ File })).Version, 2);
  await deploy({ File, From: 1 });
  assert.ok(container().Env!.includes("PW=first"));
  // The migration leaves a version like this if the secret of 0.2.0 with its project was gone.
  write((tx) => {
    const { Project: _, ...version } = tx.get("version", "shop.3")!;
    tx.update("version", { ...version, LostProject: "shop.env.1" });
  });
  assert.match((await as("deployer")("POST", `${SHOP}/deploy`, { File })).text, /was removed/);
  await deploy(withPassword("third"));
});

Deno.test("a project goes with its last version", async () => {
  const { deploy, store } = await cluster();
  for (let i = 0; i < MAX_STACK_VERSIONS + 3; i++) {
    await deploy(request(web(""), [open("A", String(i))]));
  }
  assert.deepEqual([store.count("version"), store.count("secret")], [MAX_STACK_VERSIONS, 0]);
});

Deno.test("files become configs and mounts, and a data folder keeps its place", async () => {
  const { deploy, container, store, as } = await cluster();
  const text = (mounts: string) =>
    web(`volumes: [${mounts}]\n    configs: [a]\nconfigs: {a: {file: ./site/sub/a.txt}}`);
  const files = [open("site/sub/a.txt", "A"), open("site/run.sh", "#!/bin/sh")];
  const answer = await as("deployer")(
    "POST",
    `${SHOP}/deploy`,
    request(text("./site:/site:ro"), [], files),
  );
  assert.equal(answer.status, 200, answer.text);
  assert.equal(store.byName("config", "shop_a")!.Spec.Data, btoa("A"));
  const data = store.get("secret", container().Secrets![0]!.SecretID!)!.Spec.Data!;
  assert.deepEqual(
    unpack(Uint8Array.fromBase64(data)).map(({ path, mode }) => `${path} ${mode.toString(8)}`),
    [" 755", "run.sh 755", "sub 755", "sub/a.txt 644"],
  );
  const body = { File: text("./site:/site:ro, ./data:/data") };
  assert.equal((await as("deployer")("POST", `${SHOP}/deploy`, body)).status, 403);
  await deploy(body);
  assert.equal(container().Mounts![0]!.Source, "/var/lib/fleet-stacks/shop/data");
  assert.equal((await deploy(body)).Services[0].Changed, false);
});

Deno.test("a mistake is refused with its place, before anything is stored", async () => {
  const { as, store, deploy } = await cluster();
  const mount = (source: string) => web(`volumes: ["${source}:/data:ro"]`);
  const pw = [secret("PW", "tulip")];
  const cases: [object, RegExp][] = [
    [request(mount("${ROOT}/db")), /compose.yaml:4:.*ROOT is empty/],
    [request(mount("${ROOT}"), [open("ROOT", "")]), /compose.yaml:4:.*ROOT is empty/],
    [request(mount("./a.conf")), /mounts .\/a.conf, which does not exist/],
    [request(mount("../a")), /outside the stack's folder/],
    [request(web("env_file: a.env")), /compose.yaml:4:.*add it to the stack's files/],
    [request(web("command: run $PW"), pw), /compose.yaml:4:.*secret variable PW/],
    [request(web("\nconfigs: {a: {environment: PW}}"), pw), /PW is secret/],
    [request(web("\nconfigs: {a: {file: a.txt}}")), /add the file .\/a.txt/],
    [request(web("\nsecrets: {a: {content: tulip}}"), pw), /kept file would show/],
    [request(web("label_file: a"), [], [secret("a", "b=tulip")]), /would show a secret file/],
    [request(web(""), [{ Name: "PW" }]), /PW has no value/],
    [request(web(""), [], [open("../a", "")]), /no path beside/],
    [request(web(""), [], [open("a", ""), open("a/b", "")]), /used twice/],
    [request(web(""), [], [open("a", "x".repeat(300_000))]), /more than 256 KiB/],
  ];
  for (const [body, expected] of cases) {
    const { text } = await as("administrator")("POST", `${SHOP}/deploy`, body);
    assert.match(text, expected);
    assert.doesNotMatch(text, /tulip/);
  }
  assert.equal(store.count("secret") + store.count("service"), 0);
  await deploy(request(mount("${ROOT:-}/db")));
});

Deno.test("deployments wait for the upgrade of an older manager", async () => {
  const { store, deploy } = await cluster();
  const tx = new Transaction(store, 0);
  tx.update("node", {
    ...store.get("node", "node1")!,
    Description: { Levels: levelsFor(FORMAT - 1) },
  });
  tx.update("cluster", { ...clusterOf(store)!, Levels: levelsFor(FORMAT - 1) });
  store.apply(store.index + 1, tx.changes());
  await assert.rejects(deploy(withPassword("a")), /upgrade it first/);
  await assert.rejects(deploy(request(web(""))), /upgrade it first/);
  assert.equal(store.count("service") + store.count("version"), 0);
});

Deno.test("the file of a stack without versions hides secret values, and deploys them again", async () => {
  const { deploy, root, store, as, container } = await cluster();
  await deploy(withPassword("tulip1"));
  const { Env } = container();
  for (const { ID } of [...store.all("config")]) await root("DELETE", `/configs/${ID}`);
  const { text } = await as("deployer")("GET", `${SHOP}/versions/latest`);
  assert.doesNotMatch(text, /tulip/);
  await deploy({ File: JSON.parse(text).File });
  assert.deepEqual(container().Env, Env);
});

Deno.test("a hidden value stays secret when an update drops the labels", async () => {
  const { deploy, update, as, container } = await cluster();
  await deploy(withPassword("tulip1"));
  const Labels = { "com.docker.stack.namespace": "shop" };
  const answer = await update("deployer", "shop_web", (spec) => withContainer(spec, { Labels }));
  assert.equal(answer.status, 200, answer.text);
  assert.ok(container().Env!.includes("PW=tulip1"));
  assert.doesNotMatch((await as("viewer")("GET", "/services")).text, /tulip/);
});

Deno.test("a copy of a service never gets the word (hidden) as its password", async () => {
  const { deploy, as, update } = await cluster();
  await deploy(withPassword("tulip1"));
  const { Spec } = JSON.parse((await as("deployer")("GET", "/services/shop_web")).text);
  const copy = await as("deployer")("POST", "/services/create", { ...Spec, Name: "shop_copy" });
  await deploy(request(web("")));
  for (const { text } of [copy, await update("deployer", "shop_web", () => Spec)]) {
    assert.match(text, /variable KEY .*real value/);
  }
});

Deno.test("a variable that was marked later is hidden in older versions too", async () => {
  const { deploy, root } = await cluster();
  for (const entry of [open, secret]) {
    await deploy(request(web("environment: [PW]"), [entry("PW", "tulip")]));
  }
  const { Variables } = await root("GET", `${SHOP}/versions/1/project`);
  assert.deepEqual(Variables, [{ Name: "PW", Secret: true }]);
});
