/** Files that Docker Compose runs, although Swarm's rules would refuse them or read them otherwise. */
import assert from "node:assert/strict";
import { restartsWith } from "@/src/model/services/dependencies.ts";
import { World } from "./world.ts";

const image = "app:1";
const file = (services: object, more: object = {}) => (
  { "compose.yaml": JSON.stringify({ services, ...more }) }
);

Deno.test("long names, dots and odd endings are kept", async () => {
  await using world = new World();
  const long = "snuba-subscription-consumer-generic-metrics-distributions-and-more";
  const uses = { image, networks: ["meet.jitsi", long], secrets: [long, "key_"] };
  world.write(file({ [long]: uses, "web_": { image } }, {
    networks: { "meet.jitsi": {}, [long]: {} },
    secrets: { [long]: { content: "a" }, "key_": { content: "b" } },
  }));
  await world.fleet("up");
  assert(world.spec(long) && world.spec("web_"));
  assert(world.store.byName("network", "shop_meet.jitsi"));
  await world.rotate("secret", `shop_${long}`, "c", "root");
  const plain = { Name: "a".repeat(64), TaskTemplate: { ContainerSpec: { Image: image } } };
  await assert.rejects(world.ask("POST", "/services/create", plain), /longer than 63/);
});

Deno.test("a name such as My.App becomes Compose's, with every command", async () => {
  await using world = new World();
  const web = { image, environment: { NAME: "${COMPOSE_PROJECT_NAME}" } };
  world.write(file({ web }, { name: "Sh.Op", "x-fleet-rules": "compose" }));
  await world.fleet("up");
  assert.deepEqual(world.container("web").Env, ["NAME=shop"]);
  await world.fleet("stack deploy");
  assert.deepEqual(world.services().map(({ Spec }) => Spec.Name), ["shop_web"]);
  assert.deepEqual(world.container("web").Env, ["NAME=shop"]);
  assert.match(await world.fleet("stack config"), /^name: shop$/m);
  await world.deploy(await world.editor());
});

/** Each text with the words that Docker Compose 2.40 makes of it. */
const COMMANDS: readonly (readonly [string, ...string[]])[] = [
  ["echo one && echo two", "echo", "one"],
  ["echo a 2>&1 b", "echo", "a"],
  ["run a;b", "run", "a"],
  [
    String.raw`echo "a\nb \" \\" 'e\nf' "" z\;w "x|y"`,
    "echo",
    'anb " \\',
    "e\\nf",
    "",
    "z;w",
    "x|y",
  ],
  ["echo $$(date +%s; ls) `a b;c` #no", "echo", "$(date +%s; ls)", "`a b;c`", "#no"],
];

Deno.test("a command is split as Compose splits it, and the lost part causes a warning", async () => {
  await using world = new World();
  const services = COMMANDS.map((
    [command],
    i,
  ) => [`s${i}`, { image, command, entrypoint: command }]);
  world.write(file(Object.fromEntries(services)));
  const text = await world.fleet("up");
  for (const [i, [, ...words]] of COMMANDS.entries()) {
    const { Args, Command } = world.container(`s${i}`);
    assert.deepEqual([Args, Command], [words, words]);
  }
  assert.match(text, /s0\.command: ends at "&".*sh -c/);
  assert.doesNotMatch(text, /s[34]\.command/);
  await world.fleet("stack deploy --rules swarm shop");
  assert.deepEqual(world.container("s0").Args, ["echo", "one", "&&", "echo", "two"]);
});

Deno.test("a service restarts with the services that it links to", async () => {
  await using world = new World();
  const web = { image, links: ["db:mysql", "cache"], depends_on: ["cache"] };
  world.write(file({ web, db: { image }, cache: { image } }));
  await world.fleet("up");
  assert.deepEqual(restartsWith(world.spec("web")), ["shop_db"]);
});

Deno.test("a restart policy takes the words of restart, too", async () => {
  await using world = new World();
  const words = { "unless-stopped": "any", always: "any", no: "none" };
  const service = (condition: string) => ({ image, deploy: { restart_policy: { condition } } });
  world.write(file(Object.fromEntries(Object.keys(words).map((word) => [word, service(word)]))));
  await world.fleet("up");
  for (const [word, meaning] of Object.entries(words)) {
    assert.equal(world.spec(word).TaskTemplate!.RestartPolicy!.Condition, meaning);
  }
});

Deno.test("a stack's secret or config can be empty, and get content later", async () => {
  await using world = new World();
  const source = { key: { file: "key" } };
  const web = { image, secrets: ["key"], configs: ["key"] };
  world.write({ ...file({ web }, { secrets: source, configs: source }), key: "" });
  await world.fleet("up");
  assert.doesNotMatch(await world.fleet("up --dry-run"), /new version/);
  for (const key of ["a", ""]) {
    world.write({ key });
    await world.fleet("up");
    assert.equal(world.store.byName("secret", "shop_key")!.Spec.Data, btoa(key));
  }
  await world.deploy(await world.editor());
});

Deno.test("Compose's variables remove orphans, or silence the warning", async () => {
  await using world = new World();
  world.write(file({ web: { image }, old: { image } }));
  await world.fleet("up");
  world.write(file({ web: { image } }));
  assert.match(await world.fleet("up", { variables: { COMPOSE_REMOVE_ORPHANS: "0" } }), /shop_old/);
  const variables = { COMPOSE_IGNORE_ORPHANS: "true" };
  assert.doesNotMatch(await world.fleet("up", { variables }), /Not in the file/);
  world.write({ ".env": "COMPOSE_REMOVE_ORPHANS=1" });
  assert.match(await world.refused("up", { variables }), /exclude each other/);
  await world.fleet("up");
  assert.equal(world.services().length, 1);
});

Deno.test("a port can lead to one service or target at each address", async () => {
  await using world = new World();
  const at = (...ports: string[]) => ({ image, ports });
  const admin = at("127.0.0.1:8441:80", "127.0.0.3:8441:81", "[::1]:8441:80");
  for (const port of ["8441:80", "127.0.0.3:8441:80", "[::2]:8441:80"]) {
    world.write(file({ admin, public: at(port) }));
    assert.match(await world.refused("up --dry-run"), /port '8441' is already in use/);
  }
  world.write(file({ admin: at("127.0.0.1:8441:80", "127.0.0.1:8441:81") }));
  assert.match(await world.refused("up"), /duplicate published ports/);
  world.write(file({ admin, public: at("127.0.0.2:8441:80") }));
  await world.fleet("up");
});
