/**
 * Tests how stacks are planned, deployed, edited, rolled back and removed, through the real API
 * routes.
 */
import assert from "node:assert/strict";
import { MAX_STACK_VERSIONS } from "@/src/features/stacks/records/model/stack.ts";
import { api } from "../cluster_api.ts";

const web = (image: string, more = "") =>
  `# the shop\nservices:\n  web:\n    image: ${image}\n    ports: ["8080:80"]\n${more}`;
const SECRET = "    secrets: [pw]\nsecrets:\n  pw:\n    file: ./pw\n";
const CONFIG = (text: string) => `    configs: [page]\nconfigs:\n  page:\n    content: ${text}\n`;

function cluster() {
  const { app, store } = api();
  const ask = async (method: string, path: string, body?: unknown) => {
    const response = await app(
      new Request(`http://fleet${path}`, {
        method,
        ...(body === undefined ? {} : {
          body: JSON.stringify(body),
          headers: { "content-type": "application/json" },
        }),
      }),
    );
    const text = await response.text();
    return { status: response.status, body: text === "" ? undefined : JSON.parse(text) };
  };
  const deploy = (File: string, more = {}) =>
    ask("POST", "/fleet/stacks/shop/deploy", { File, ...more });
  const image = (name = "shop_web") =>
    store.byName("service", name)?.Spec.TaskTemplate?.ContainerSpec?.Image;
  return { ask, deploy, image, store };
}

Deno.test("a stack is deployed from a text, which the cluster keeps with its author", async () => {
  const { ask, deploy, image } = cluster();
  const plan = await ask("POST", "/fleet/stacks/shop/plan", { File: web("nginx:1") });
  assert.deepEqual(plan.body.Lines, [
    "network shop_default: is created",
    "service shop_web: is created",
    "    opens *:8080->80/tcp",
  ]);
  assert.equal((await deploy(web("nginx:1"))).body.Version, 1);
  assert.equal(image(), "nginx:1");
  assert.equal((await deploy(web("nginx:1"))).body.Version, 1, "nothing has changed");
  assert.equal((await deploy(web("nginx:2"))).body.Version, 2);
  assert.equal(image(), "nginx:2");
  const { body: versions } = await ask("GET", "/fleet/stacks/shop/versions");
  assert.deepEqual(
    versions.map(({ Version, Author }: { Version: number; Author: string }) => [Version, Author]),
    [[2, "test"], [1, "test"]],
  );
  // To roll back, deploy the text of an earlier version.
  const { body: first } = await ask("GET", "/fleet/stacks/shop/versions/1");
  assert.equal(first.File, web("nginx:1"));
  assert.equal((await deploy(first.File)).body.Version, 3);
  assert.equal(image(), "nginx:1");
  const missing = await ask("GET", "/fleet/stacks/shop/versions/9");
  assert.equal(missing.status, 404);
  assert.match(missing.body.message, /no version 9: it has 3, 2, 1/);
});

Deno.test("a stack that cannot be deployed whole changes nothing", async () => {
  const { ask, deploy, store } = cluster();
  const refused = await deploy(web("nginx", SECRET));
  assert.equal(refused.status, 400);
  assert.match(refused.body.message, /secret shop_pw does not exist.*create it first/);
  assert.equal((await deploy("services: {web: {imag: x}}")).status, 400);
  assert.deepEqual([...store.all("service"), ...store.all("config")], []);
  await ask("POST", "/secrets/create", { Name: "shop_pw", Data: "eA==" });
  assert.equal((await deploy(web("nginx", SECRET))).status, 200);
  const [use] = store.byName("service", "shop_web")!.Spec.TaskTemplate!.ContainerSpec!.Secrets!;
  assert.equal(use!.SecretID, store.byName("secret", "shop_pw")!.ID);
});

Deno.test("a service whose image was never built is refused with the reason", async () => {
  const { ask, deploy, store } = cluster();
  const File = "services: {web: {build: ., image: shop/web}}";
  const { status, body } = await deploy(File);
  assert.equal(status, 400);
  assert.match(body.message, /service shop_web: its image has not been built.*fleet stack deploy/);
  const plan = await ask("POST", "/fleet/stacks/shop/plan", { File });
  assert.deepEqual(plan.body.Missing, [body.message]);
  assert.deepEqual([...store.all("service")], []);
});

Deno.test("new content makes a new version of a config, and the service uses it", async () => {
  const { deploy, store } = cluster();
  const used = () =>
    store.byName("service", "shop_web")!.Spec.TaskTemplate!.ContainerSpec!.Configs![0]!.ConfigID;
  await deploy(web("nginx", CONFIG("one")));
  const before = used();
  await deploy(web("nginx", CONFIG("two")));
  assert.notEqual(used(), before);
  assert.equal(store.get("config", used()!)!.Spec.Data, btoa("two"));
});

Deno.test("a config or secret gets the changed labels of the file, and keeps its data", async () => {
  for (const [kind, source] of [["config", "content: one"], ["secret", "file: ./page"]] as const) {
    const { ask, deploy, store } = cluster();
    const file = (labels: string, data: string = source) =>
      web("nginx", `    ${kind}s: [page]\n${kind}s:\n  page: {${data}, labels: {${labels}}}\n`);
    const lines = async (File: string) =>
      (await ask("POST", "/fleet/stacks/shop/plan", { File })).body.Lines;
    await deploy(file("team: a, old: x", "content: one"));
    const before = store.byName(kind, "shop_page")!;
    assert.deepEqual(await lines(file("team: b")), [
      `${kind} shop_page: gets other labels`,
      "service shop_web: no change",
    ]);
    assert.equal((await deploy(file("team: b"))).status, 200);
    assert.deepEqual(store.get(kind, before.ID)?.Spec, {
      ...before.Spec,
      Labels: { team: "b", "com.docker.stack.namespace": "shop" },
    });
    assert.deepEqual(await lines(file("team: b")), ["service shop_web: no change"]);
  }
});

Deno.test("a secret that was created outside the stack keeps its labels", async () => {
  const { ask, deploy, store } = cluster();
  await ask("POST", "/secrets/create", { Name: "shop_pw", Data: btoa("x"), Labels: { a: "b" } });
  assert.equal((await deploy(web("nginx", SECRET))).status, 200);
  assert.deepEqual(store.byName("secret", "shop_pw")?.Spec.Labels, { a: "b" });
});

Deno.test("kept compose files are not listed as configs, and are removed with the stack", async () => {
  const { ask, deploy, store } = cluster();
  for (let i = 0; i < MAX_STACK_VERSIONS + 3; i++) await deploy(web(`nginx:${i}`));
  const { body: versions } = await ask("GET", "/fleet/stacks/shop/versions");
  assert.equal(versions.length, MAX_STACK_VERSIONS);
  assert.equal(versions[0].Version, MAX_STACK_VERSIONS + 3);
  assert.deepEqual((await ask("GET", "/configs")).body, []);
  const filters = encodeURIComponent('{"label":["com.docker.stack.namespace=shop"]}');
  const { body: all } = await ask("GET", `/configs?filters=${filters}`);
  assert.equal(all.length, 1, "docker stack rm removes the history with this config");
  assert.equal((await ask("DELETE", "/fleet/stacks/shop")).status, 204);
  for (const table of ["service", "config", "secret", "version", "deployment"] as const) {
    assert.deepEqual([...store.all(table)], []);
  }
  assert.equal(store.byName("network", "shop_default"), undefined);
  assert.equal((await ask("DELETE", "/fleet/stacks/shop")).status, 404);
});

Deno.test("services that left the file stay, unless their removal is requested", async () => {
  const { ask, deploy, image } = cluster();
  await deploy(`${web("nginx")}  old:\n    image: busybox\n`);
  await deploy(web("nginx"));
  assert.equal(image("shop_old"), "busybox:latest");
  await deploy(web("nginx"), { Prune: true });
  assert.equal(image("shop_old"), undefined);
  for (const text of ["{}", "services:", "services: {x: {image: y, profiles: [z]}}"]) {
    const { status, body } = await deploy(text, { Prune: true });
    assert.equal(status, 400);
    assert.match(body.message, /no service .* fleet stack rm shop/);
    const plan = await ask("POST", "/fleet/stacks/shop/plan", { File: text, Prune: true });
    assert.match(JSON.stringify(plan.body), /fleet stack rm shop/);
  }
  assert.equal(image(), "nginx:latest");
});

Deno.test("a stack that another client deployed can be edited, too", async () => {
  const { ask, deploy, store } = cluster();
  await deploy(web("nginx:1", CONFIG("one")));
  // Delete the stored compose files to simulate a stack deployed by Docker's client, which does not
  // store them.
  for (const { ID, Spec } of [...store.all("config")]) {
    if (Spec.Name!.includes(".compose.")) await ask("DELETE", `/configs/${ID}`);
  }
  const { body: { File } } = await ask("GET", "/fleet/stacks/shop/versions/latest");
  assert.match(File, /image: nginx:1/);
  const { body: plan } = await ask("POST", "/fleet/stacks/shop/plan", { File });
  assert.deepEqual(plan.Lines.filter((line: string) => !/no change/.test(line)), []);
  assert.equal((await deploy(File)).status, 200);
  assert.equal((await ask("GET", "/fleet/stacks/none/versions/latest")).status, 404);
});

Deno.test("kept files have no values of secrets", async () => {
  const { ask, deploy, store } = cluster();
  const file = web("nginx", "    secrets: [pw]\nsecrets:\n  pw:\n    content: hunter2\n");
  assert.equal((await deploy(file)).status, 200);
  assert.equal(store.byName("secret", "shop_pw")?.Spec.Data, btoa("hunter2"));
  const { body: { File } } = await ask("GET", "/fleet/stacks/shop/versions/latest");
  assert.doesNotMatch(File, /hunter2/);
  assert.equal((await deploy(File)).status, 200);
  assert.equal(store.byName("secret", "shop_pw")?.Spec.Data, btoa("hunter2"));
});

Deno.test("a secret's value does not stay in an x- field that the file took it from", async () => {
  const { ask, deploy } = cluster();
  const file = web("nginx", "    secrets: [pw]\nsecrets:\n  pw:\n    content: *pw\n");
  assert.equal((await deploy(`x-pw: &pw hunter2\n${file}`)).status, 200);
  const { body: { File } } = await ask("GET", "/fleet/stacks/shop/versions/latest");
  assert.doesNotMatch(File, /hunter2/);
});

Deno.test("files of deployments at the same time are all kept", async () => {
  const { ask } = cluster();
  const images = ["nginx:1", "nginx:2", "nginx:3"];
  const answers = await Promise.all(
    images.map((image) =>
      ask("POST", "/fleet/stacks/shop/aborted", { File: web(image), Reason: "no" })
    ),
  );
  assert.deepEqual(answers.map(({ body }) => body.Version).sort(), [1, 2, 3]);
});

Deno.test("an edit does not replace what somebody else deployed meanwhile", async () => {
  const { deploy, image } = cluster();
  await deploy(web("nginx:1"));
  await deploy(web("nginx:2"), { After: 1 });
  const late = await deploy(web("nginx:3"), { After: 1 });
  assert.equal(late.status, 409);
  assert.match(late.body.message, /test has deployed version 2 of shop since you opened this/);
  assert.equal(image(), "nginx:2");
});

Deno.test("a project's packed files stay as long as a version names them", async () => {
  const { ask, deploy, store } = cluster();
  const Labels = { "com.docker.stack.namespace": "shop", "io.fleet.file": "./a" };
  const Name = "shop_file.1.a.0";
  await ask("POST", "/secrets/create", { Name, Labels, Data: "eA==" });
  await deploy(
    web("nginx:0", `    secrets: [a]\nsecrets: { a: { name: ${Name}, external: true } }`),
  );
  for (let version = 1; version <= MAX_STACK_VERSIONS; version++) {
    assert.ok(store.byName("secret", Name));
    await deploy(web(`nginx:${version}`));
  }
  assert.equal(store.byName("secret", Name), undefined);
});
