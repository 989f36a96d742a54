/** A deployment happens as a whole or not at all, and its plan knows which. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { World } from "./world.ts";

const many = (value: string, rest = "") => ({
  "compose.yaml": `x-env: &env {A: "${value}"}\nservices:\n${
    Array.from({ length: 40 }, (_, i) => `  s${i}: {image: "app:1", environment: *env}\n`).join("")
  }${rest}`,
});

const countWith = (world: World, value: string) =>
  world.services().filter(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.Env?.[0] === `A=${value}`)
    .length;

Deno.test("40 services change in the same entry of the log as their version", async () => {
  await using world = new World();
  const seen = new Set<string>();
  world.store.onApply(() => {
    seen.add([world.versions().length, countWith(world, "1"), countWith(world, "2")].join());
  });
  for (const value of ["1", "2"]) {
    world.write(many(value));
    await world.fleet("up");
  }
  assert.deepEqual([...seen], ["1,40,0", "2,0,40"]);
});

Deno.test("the leader changes none of 40 services if it refuses the last", async () => {
  await using world = new World();
  world.write(many("1"));
  await world.fleet("up");
  world.write(many("2", '  z: {image: "app:1", ports: ["80:80"]}'));
  world.beforeCall = async () => {
    world.beforeCall = () => {};
    await world.ask("POST", "/services/create", {
      Name: "other",
      TaskTemplate: { ContainerSpec: { Image: "app:1" } },
      EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] },
    });
  };
  assert.match((await world.run("up")).text, /'80' is already in use/);
  assert.deepEqual([countWith(world, "1"), world.versions().length], [40, 1]);
});

Deno.test("a service that changes between the plan and its writes is planned again", async () => {
  await using world = new World();
  world.write(many("1"));
  await world.fleet("up");
  world.write(many("2"));
  world.beforeCall = async () => {
    world.beforeCall = () => {};
    await world.update("s39", (spec) => ({ ...spec, Labels: { ...spec.Labels, a: "b" } }), "ann");
  };
  assert.match(await world.fleet("up"), /shop_s39: ann has changed/);
  assert.deepEqual([countWith(world, "2"), world.versions().length], [40, 2]);
});

Deno.test("services that do not fit in one entry of the log still deploy", async () => {
  await using world = new World();
  for (const value of ["1".repeat(45_000), "2".repeat(45_000)]) {
    world.write(many(value));
    await world.fleet("up");
    assert.equal(countWith(world, value), 40);
  }
  assert.deepEqual(world.versions().map(({ Parts }) => Parts?.Services.length), [40, 40]);
  assert.doesNotMatch(await world.fleet("stack ls"), /differs/);
});

Deno.test("large configs go ahead, and change no service before the deployment does", async () => {
  await using world = new World();
  const keys = ["a", "b", "c", "d"];
  const File = `services: {web: {image: "app:1", configs: [${keys}]}}
configs: {${keys.map((key) => `${key}: {file: big}`)}}`;
  const contents = () =>
    world.container("web").Configs!
      .map(({ ConfigID = "" }) => atob(world.store.get("config", ConfigID)!.Spec.Data!)[0]).join(
        "",
      );
  world.write({ "compose.yaml": File, big: "1".repeat(400_000) });
  await world.fleet("up");
  world.write({ big: "2".repeat(400_000) });
  world.beforeCall = (method) => {
    if (method === "stack.deploy") throw new FleetError("unavailable", "no leader");
  };
  assert.match((await world.run("up")).text, /no leader/);
  assert.equal(contents(), "1111");
  world.beforeCall = () => {};
  assert.doesNotMatch(await world.fleet("up"), /undoes/);
  assert.equal(contents(), "2222");
  await world.fleet("stack rollback -y shop");
  assert.equal(contents(), "1111");
});

const two = (keys: string, rest = "") => ({
  "compose.yaml": `services:
  first: {image: "app:1", ports: ["81:80"], networks: [own]}
  last: {image: "app:1", ${keys}}
networks: {own: , ${rest}}`,
});

const REFUSED: readonly (readonly [string, Record<string, string>, RegExp, string?])[] = [
  ["a port twice", two('ports: ["81:81"]'), /81/],
  ["a port of another stack", two('ports: ["90:80"]'), /'90' is already in use/],
  ["a missing network", two("networks: [lan]", "lan: {external: true}"), /lan/],
  ["a name that is too long", two(`networks: [n]`, `n: {name: ${"n".repeat(128)}}`), /nnn/],
  [
    "two networks on one subnet",
    two("networks: [a, b]", "a: &n {ipam: {config: [subnet: 10.9.0.0/24]}}, b: *n"),
    /10\.9\.0\.0/,
  ],
  ["a name that is taken", { "compose.yaml": 'services: {taken: {image: "a"}}' }, /shop_taken/],
  ["a deployer's mount of the host", two('volumes: ["/etc:/host"]'), /\/etc/, "dora"],
  ["a deployer's capability", two("cap_add: [SYS_ADMIN]"), /SYS_ADMIN/, "dora"],
];

Deno.test("a dry run refuses what the deployment refuses, and neither changes anything", async (t) => {
  await using world = new World();
  await world.ask("POST", "/services/create", {
    Name: "shop_taken",
    TaskTemplate: { ContainerSpec: { Image: "app:1" } },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 90 }] },
  });
  for (const [name, files, reason, as = "root"] of REFUSED) {
    await t.step(name, async () => {
      world.write(files);
      const text = await world.refused("up --dry-run", { as });
      assert.match(text, reason);
      assert.equal(await world.refused("up", { as }), text);
    });
  }
});

Deno.test("a deployer cannot deploy or take down another's stack", async () => {
  await using world = new World();
  world.write(two(""));
  await world.fleet("up -p blog");
  for (const line of ["up --dry-run -p blog", "up -p blog", "down -p blog"]) {
    assert.match(await world.refused(line, { as: "dora" }), /dora may only change the stacks/);
  }
});

Deno.test("a placement that is impossible refuses fleet up and a takeover", async () => {
  await using world = new World();
  const files = two("deploy: {placement: {constraints: [node.labels.gpu==yes]}}");
  const sentence = /service shop_last cannot start/;
  world.write(files);
  assert.match(await world.refused("up --dry-run"), sentence);
  const Containers = [{ Service: "shop_last", Image: "app:1", ImageID: "sha256:1" }];
  const Takeover = { Containers, Networks: [], Subnets: [], Volumes: {} };
  await assert.rejects(
    world.deploy({ File: files["compose.yaml"], Takeover, DryRun: true }),
    sentence,
  );
});
