import assert from "node:assert/strict";
import { answerConnection } from "@/src/base/http/answer.ts";
import { CliCluster } from "@/tests/support/cli_cluster.ts";
import { EXIT } from "../exit_codes.ts";
import { refusal } from "../testing/fake_agent.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const LOGIN = JSON.stringify({ auths: { "reg.example": { auth: btoa("me:word") } } });
const FILES = {
  "compose.yaml": "services: {web: {image: 'reg.example/web:${V:-1}'}}",
  "/work/.env": "V=1\n",
  "/root/.docker/config.json": LOGIN,
};

/** An engine whose registry has every image. */
const registry = (path: string) =>
  path.startsWith("/distribution/")
    ? { Descriptor: { digest: DIGEST }, Platforms: [{ architecture: "amd64", os: "linux" }] }
    : undefined;

const deploy = (cluster: CliCluster, args: string | readonly string[] = "shop", variables = {}) =>
  cluster.fleet(
    ["stack", "deploy", "--detach", ...typeof args === "string" ? args.split(" ") : args],
    { files: FILES, variables: { HOME: "/root", ...variables } },
  );

const deployText = (cluster: CliCluster, stdin: string, flags = "--detach") =>
  cluster.fleet(`stack deploy --resolve-image never -c - ${flags} shop`, { stdin });

/** A cluster that runs the stack's only service. */
async function running(options: ConstructorParameters<typeof CliCluster>[0] = {}) {
  const cluster = new CliCluster({ engine: registry, ...options });
  const { code, out, err } = await deploy(cluster);
  assert.equal(code, 0, err);
  assert.equal(out, "Creating network shop_default\nCreating service shop_web\n");
  cluster.writes.length = 0;
  return cluster;
}

const taskOf = (cluster: CliCluster) => cluster.service("shop_web")!.Spec.TaskTemplate!;

Deno.test("an unchanged service is not sent, and .env is read and reported", async () => {
  await using cluster = await running();
  const { code, out, err } = await deploy(cluster);
  assert.equal(code, 0, err);
  assert.equal(out, "Stack shop is unchanged\n");
  assert.equal(err, "Variables from /work/.env: V\n");
  assert.deepEqual(cluster.writes, []);
});

Deno.test("--prune does not remove a whole stack", async () => {
  await using cluster = await running();
  for (const text of ["{}", "services:", "services: {x: {image: y, profiles: [z]}}"]) {
    const { code, err } = await deployText(cluster, text, "--detach --prune");
    assert.equal(code, 2);
    assert.match(err, /no service .* fleet stack rm shop/);
  }
  assert.deepEqual(cluster.writes, []);
});

Deno.test("an existing network with other settings is reported", async () => {
  await using cluster = new CliCluster();
  const file = "services: {web: {image: x}}\n";
  await deployText(
    cluster,
    `${file}networks: {default: {internal: true, driver_opts: {encrypted: ""}}}`,
  );
  cluster.writes.length = 0;
  const { code, out, err } = await deployText(cluster, file);
  assert.equal(code, 0);
  assert.equal(out, "Stack shop is unchanged\n");
  assert.match(
    err,
    /network shop_default is not changed \(internal is true, but false in the file; encrypted is set, but not set in the file\): .*network rm shop_default/,
  );
  assert.deepEqual(cluster.writes, []);
});

Deno.test("a network's new label is reported too", async () => {
  await using cluster = new CliCluster();
  const file = (value: string) =>
    `services: {web: {image: x}}\nnetworks: {default: {labels: [a=${value}]}}`;
  await deployText(cluster, file("old"));
  assert.match((await deployText(cluster, file("new"))).err, /label a is old, but new in the file/);
});

Deno.test("a registry that does not answer causes no update", async () => {
  let isDown = false;
  await using cluster = await running({
    engine: (path) => registry(path) && (isDown ? refusal(500, "down") : registry(path)),
  });
  isDown = true;
  const { out, err } = await deploy(cluster);
  assert.equal(out, "Stack shop is unchanged\n");
  assert.match(err, /could not be resolved to a digest/);
  assert.deepEqual(cluster.writes, []);
});

Deno.test("a changed image is pinned to its digest, and the login is sent on request", async () => {
  await using cluster = await running();
  assert.equal((await cluster.fleet("service update --detach --force shop_web")).code, 0);
  const { out } = await deploy(cluster, "--with-registry-auth shop", { V: "2" });
  assert.equal(out, `Updating service shop_web (id: ${cluster.service("shop_web")!.ID})\n`);
  const { ContainerSpec, ForceUpdate } = taskOf(cluster);
  assert.equal(ContainerSpec?.Image, `reg.example/web:2@${DIGEST}`);
  assert.equal(ForceUpdate, 1, "the counter of --force is kept");
  const login = JSON.parse(atob(ContainerSpec.PullOptions!.RegistryAuth!));
  assert.deepEqual(login, { username: "me", password: "word", serveraddress: "reg.example" });
});

Deno.test("without the flag the service keeps its login, and no registry is contacted with --resolve-image never", async () => {
  await using cluster = await running();
  const login = () => taskOf(cluster).ContainerSpec?.PullOptions?.RegistryAuth;
  assert(!login(), "a login is stored only on request");
  await deploy(cluster, "--with-registry-auth shop", { V: "2" });
  const before = login();
  cluster.api.asked.length = 0;
  await deploy(cluster, "--resolve-image never shop", { V: "3" });
  assert.equal(taskOf(cluster).ContainerSpec?.Image, "reg.example/web:3");
  assert(before && login() === before);
  assert.deepEqual(cluster.api.asked.filter((path) => path.includes("/distribution/")), []);
});

Deno.test("a dry run prints the changes and makes none", async () => {
  await using cluster = await running();
  const { index } = cluster.api.store;
  const { out } = await deploy(cluster, "--dry-run --resolve-image never shop", { V: "2" });
  assert.equal(cluster.api.store.index, index);
  assert.match(
    out,
    /^service shop_web: changes in place\n {4}image: .*web:1 -> reg\.example\/web:2\n/,
  );
});

Deno.test("an invalid deployment is refused before anything is created", async () => {
  await using alone = new CliCluster({
    answer: ({ path }) =>
      path === "/info" ? { Swarm: { LocalNodeState: "inactive" } } : refusal(503, "not a manager"),
  });
  const refused = await deploy(alone);
  assert.equal(refused.code, 1);
  assert.match(refused.err, /is in no cluster: start one with "fleet init"/);
  assert.deepEqual(alone.agent.writes, []);
  await using cluster = new CliCluster();
  for (
    const [args, pattern] of [
      [[], /name the stack on the command line, or with name:/],
      [["no good"], /invalid stack name: "no good"/],
      [["-c", "none.yaml", "shop"], /compose file none\.yaml cannot be read/],
      [["--env-file", "none.env", "shop"], /--env-file none\.env cannot be read/],
    ] as const
  ) {
    const { code, err } = await deploy(cluster, args);
    assert.equal(code, 2, err);
    assert.match(err, pattern);
  }
  assert.deepEqual(cluster.agent.writes, []);
});

Deno.test("an external network must exist", async () => {
  const file =
    "services: {web: {image: x, networks: [n]}}\nnetworks: {n: {external: true, name: out}}";
  const run = async (networks: unknown[]) => {
    await using cluster = new CliCluster({ networks });
    return await deployText(cluster, file);
  };
  assert.match((await run([])).err, /"out" is declared as external, but does not exist: create it/);
  assert.match(
    (await run([{ Name: "out", Id: "1", Scope: "local" }])).out,
    /Creating network shop_external_out/,
  );
});

Deno.test("a secret whose id begins with the name of a new one stays as it is", async () => {
  await using cluster = new CliCluster();
  await cluster.fleet("secret create mail_password -", { stdin: "old" });
  const other = cluster.api.store.byName("secret", "mail_password")!;
  const name = other.ID.slice(0, -1);
  const { code, out, err } = await deployText(
    cluster,
    `services: {web: {image: x, secrets: [pw]}}\nsecrets: {pw: {name: ${name}, content: new}}`,
  );
  assert.equal(code, 0, err);
  assert.match(out, new RegExp(`^Creating secret ${name}$`, "m"));
  assert.deepEqual(cluster.api.store.get("secret", other.ID), other);
});

Deno.test("the agent's error message is shown unchanged", async () => {
  await using cluster = new CliCluster({
    answer: ({ path }) => path.endsWith("/deploy") ? refusal(500, "out of order") : undefined,
  });
  const { code, err } = await deploy(cluster);
  assert.equal(code, 1);
  assert.match(err, /Error response from daemon: out of order/);
});

Deno.test("host access against the cluster's policy is refused before anything is created", async () => {
  await using cluster = new CliCluster();
  const file =
    "services: {a: {image: x, networks: [n]}, web: {image: x, privileged: true}}\nnetworks: {n: {}}";
  await cluster.fleet("policy set --privileged=false");
  const refused = await deployText(cluster, file);
  assert.equal(refused.code, 1);
  assert.match(
    refused.err,
    /service shop_web: privileged containers are not allowed on this cluster; an administrator can allow them: fleet policy set --privileged/,
  );
  assert.deepEqual(cluster.writes, []);
  await cluster.fleet("policy set --privileged");
  const allowed = await deployText(cluster, file);
  assert.equal(allowed.code, 0, allowed.err);
});

Deno.test("the cluster keeps the file of a deployment as it was written, and its variables", async () => {
  await using cluster = await running();
  await deploy(cluster, "shop", { V: "2" });
  assert.equal((await cluster.fleet("stack history shop 2")).out.trim(), FILES["compose.yaml"]);
  await cluster.fleet("stack rollback --yes --detach shop");
  assert.equal(taskOf(cluster).ContainerSpec?.Image, `reg.example/web:1@${DIGEST}`);
});

Deno.test("a compose file is kept as typed, unless it has the value of a secret", async () => {
  await using cluster = new CliCluster();
  const kept = async (text: string) => {
    const files = { "compose.yaml": text, "/work/pw": "hunter2" };
    const { code, err } = await cluster.fleet("stack deploy --detach shop", { files });
    assert.equal(code, 0, err);
    const versions = [...cluster.api.store.all("version")];
    assert.doesNotMatch(JSON.stringify(versions), /hunter2/);
    return versions.sort((a, b) => b.Number - a.Number)[0]!.File;
  };
  const plain = "# the shop\nservices:\n  web:\n    image: nginx\n";
  const secret = (source: string) => `${plain}    secrets: [pw]\nsecrets:\n  pw: {${source}}\n`;
  const config = `${plain}    configs: [page]\nconfigs:\n  page: {content: '\${A:-a}'}\n`;
  for (const text of [plain, secret("file: ./pw"), config]) assert.equal(await kept(text), text);
  await kept(secret("content: hunter2"));
});

const PAGE = (content: string, label = "b") =>
  `services: {web: {image: x, configs: [page]}}
configs: {page: {content: ${content}, labels: {a: ${label}}}}`;

Deno.test("a deployment prunes, creates networks and configs, and then changes services", async () => {
  await using cluster = new CliCluster();
  await deployText(cluster, "services: {old: {image: x, networks: [n]}}\nnetworks: {n: {}}");
  cluster.writes.length = 0;
  await deployText(cluster, PAGE("hi"), "--detach --prune");
  assert.deepEqual(
    cluster.writes.map(({ method }) => method),
    ["service.remove", "network.create", "config.create", "service.create"],
  );
  const { ID, Spec } = cluster.api.store.byName("config", "shop_page")!;
  assert.deepEqual(Spec.Labels, { a: "b", "com.docker.stack.namespace": "shop" });
  assert.equal(taskOf(cluster).ContainerSpec?.Configs?.[0]?.ConfigID, ID);
});

Deno.test("a config gets a new id only with new data, and its service is updated once", async () => {
  await using cluster = new CliCluster();
  const after = async (file: string) => {
    await deployText(cluster, file);
    const { ID } = cluster.api.store.byName("config", "shop_page")!;
    assert.equal(taskOf(cluster).ContainerSpec?.Configs?.[0]?.ConfigID, ID);
    return { ID, methods: cluster.writes.splice(0).map(({ method }) => method) };
  };
  const { ID } = await after(PAGE("hi"));
  assert.deepEqual(await after(PAGE("hi")), { ID, methods: [] });
  assert.deepEqual(await after(PAGE("hi", "c")), { ID, methods: ["config.update"] });
  const rotated = await after(PAGE("ho", "c"));
  assert.notEqual(rotated.ID, ID);
  assert.deepEqual(rotated.methods, ["config.rotate", "service.update"]);
  const previous = cluster.service("shop_web")!.PreviousSpec?.TaskTemplate?.ContainerSpec;
  assert.equal(previous?.Configs?.[0]?.ConfigID, ID);
});

Deno.test("a deployment waits for the leader's verdict", async () => {
  await using cluster = new CliCluster();
  const { code, out, err } = await deployText(cluster, "services: {web: {image: x}}", "");
  assert.equal(code, 0, err);
  assert.match(
    out,
    /Creating service shop_web\nStack shop converged\n$/,
  );
});

Deno.test("a failed deployment is reported as a whole, even if a log cannot be read", async () => {
  await using cluster = new CliCluster({
    taskError: "exit 1",
    answer: ({ path }) =>
      path.endsWith("/logs") ? new Response("a text without frames") : undefined,
  });
  const { code, err } = await deployText(cluster, "services: {web: {image: x}}", "--timeout 1s");
  assert.match(err, /shop_web has failed: [^:]*, with the error "exit 1"\n/);
  assert.match(err, /Stack shop did not converge: shop_web\n$/);
  assert.equal(code, EXIT.notConverged);
});

const SUBNET = "10.214.3.0/24";

/** Deploys a subnet that the node has reported as its own. Asked now, the node names `Subnets`. */
async function deploySubnet(Subnets: readonly string[] | undefined) {
  const exchange = async () => {
    if (!Subnets) throw new Error("the node does not answer");
    const line = new TextEncoder().encode(JSON.stringify({ Subnets }));
    const body = ReadableStream.from([line]);
    return answerConnection({ status: 200, contentType: "application/json", body });
  };
  await using cluster = new CliCluster({ backend: { exchange } });
  cluster.describe({ Overlay: { Addr: "192.168.1.5", Subnets: [SUBNET] } });
  return await deployText(
    cluster,
    `services: {web: {image: x}}\nnetworks: {default: {ipam: {config: [{subnet: ${SUBNET}}]}}}`,
  );
}

Deno.test("after docker compose down, a deployment does not wait for the node's next report", async () => {
  const { code, err } = await deploySubnet([]);
  assert.equal(code, 0, err);
});

Deno.test("a subnet is refused while its node is on it, or does not answer", async () => {
  for (const answer of [[SUBNET], undefined]) {
    const { code, err } = await deploySubnet(answer);
    assert.match(err, /overlaps with/);
    assert.equal(code, 1);
  }
});

Deno.test("the plan shows how a file differs from the running stack, or the file's mistakes", async () => {
  await using cluster = new CliCluster();
  const plan = async (File: string) => {
    const headers = { "Content-Type": "application/json" };
    const init = { method: "POST", headers, body: JSON.stringify({ File }) };
    return await (await cluster.api.app(new Request("http://fleet/fleet/stacks/shop/plan", init)))
      .json();
  };
  assert.deepEqual(
    (await plan("services:\n  web:\n    image: nginx\n")).Lines,
    ["network shop_default: is created", "service shop_web: is created"],
  );
  assert.match((await plan("services:\n  web:\n    imag: nginx\n")).message, /compose\.yaml:3/);
  assert.match(
    (await plan("services:\n  web:\n    image: x\n    env_file: /etc/shadow\n")).message,
    /cannot read \/etc\/shadow/,
  );
});
