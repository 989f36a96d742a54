/** An administrator's edit or rollback runs nothing that a deployer has put in its way. */
import assert from "node:assert/strict";
import { pack } from "@/src/model/project_files/packed_files.ts";
import { STACK, World } from "./world.ts";

const FILE = `services:
  job:
    image: "app:1"
    command: [sh, -c, "\${COMMAND}"]
    volumes: ["/etc:/host", "./run.sh:/run.sh:ro"]
    configs: [script]
configs: {script: {file: script.sh}}
`;
const OLD_FILE = "shop_file.1.run-sh.0";
const FOREIGN = String.fromCharCode(...pack([
  { path: "", kind: "file", mode: 0o755, uid: 0, gid: 0, bytes: new TextEncoder().encode("dora") },
]));

/** Version 1 has access to the host. Version 2 is harmless, so its deployers may change it. */
async function withHistory(): Promise<World> {
  const world = new World();
  world.write({ "compose.yaml": FILE, ".env": "COMMAND=own", "run.sh": "own", "script.sh": "own" });
  await world.fleet("up");
  world.write({ "compose.yaml": FILE.replace('"/etc:/host", ', ""), "run.sh": "newer" });
  await world.fleet("up");
  return world;
}

/** The command, and the content of all secrets and configs, that the service has. */
function scripts(world: World): string {
  const { Args = [], Secrets = [], Configs = [] } = world.container("job");
  return [
    Args.at(-1),
    ...Secrets.map(({ SecretID = "" }) => atob(world.store.get("secret", SecretID)!.Spec.Data!)),
    ...Configs.map(({ ConfigID = "" }) => atob(world.store.get("config", ConfigID)!.Spec.Data!)),
  ].map((text) => /own|newer|dora/.exec(text ?? "")?.[0]).join();
}

Deno.test("a rollback has its own variables, files and configs after a deployer's rotations", async () => {
  await using world = await withHistory();
  for (const { Spec } of [...world.store.all("secret")]) {
    await assert.rejects(world.rotate("secret", Spec.Name!, FOREIGN, "dora"), /may not change/);
  }
  await world.rotate("config", "shop_script", "dora", "dora");
  await world.fleet("stack rollback -y --to 1 shop");
  assert.equal(world.mount("job", "/host")?.Source, "/etc");
  assert.equal(scripts(world), "own,own,own");
});

Deno.test("a rollback is refused if a deployer has replaced a file's copy", async () => {
  await using world = await withHistory();
  const { Spec } = world.store.byName("secret", OLD_FILE)!;
  await world.ask("DELETE", `/secrets/${OLD_FILE}`, undefined, "dora");
  await world.ask("POST", "/secrets/create", { ...Spec, Data: btoa(FOREIGN) }, "dora");
  assert.match(
    await world.refused("stack rollback -y --to 1 shop"),
    /the copy of \.\/run\.sh in version 1 of shop was removed or replaced/,
  );
});

Deno.test("an edit after fleet down has the file that was sent, whoever has rotated its copy", async () => {
  await using world = await withHistory();
  await world.fleet("stack rollback -y --to 1 shop");
  await world.fleet("down");
  await world.rotate("secret", OLD_FILE, FOREIGN, "root");
  await world.deploy(await world.editor());
  assert.equal(scripts(world), "own,own,own");
});

Deno.test("an edit after fleet down is refused if a deployer has changed a config for the host", async () => {
  await using world = await withHistory();
  await world.fleet("stack rollback -y --to 1 shop");
  await world.fleet("down");
  await world.ask("POST", "/fleet/users", { Name: "dora", Role: "deployer", Stacks: ["shop"] });
  await world.rotate("config", "shop_script", "dora", "dora");
  const { Missing } = await world.ask("POST", `${STACK}/plan`, await world.editor());
  assert.match(Missing.join(), /its config shop_script was replaced after version 3/);
  await world.fleet("up -y");
  assert.equal(scripts(world), "own,newer,own");
});

Deno.test("a deployer cannot roll back to a version with access to the host", async () => {
  await using world = await withHistory();
  assert.match(await world.refused("stack rollback -y --to 1 shop", { as: "dora" }), /\/etc/);
});

Deno.test("a deployer cannot store access to the host in a service that is not started", async () => {
  await using world = new World();
  world.write({
    "compose.yaml": 'services: {a: {image: app}, b: {image: app, volumes: ["/etc:/host"]}}',
  });
  assert.match(await world.refused("up a", { as: "dora" }), /\/etc/);
});

Deno.test("a deployer cannot pass a path of the host off as a file of the project", async () => {
  await using world = new World();
  const File = 'services: {job: {image: app, volumes: ["/home/ann:/host:ro"]}}';
  const withPath = (path: object) => {
    const Paths = [{ source: "/home/ann", isShort: true, state: "filled", ...path } as const];
    return { File, Folder: { Path: "/p", Home: "/p", Paths } };
  };
  await assert.rejects(world.deploy(withPath({ packed: "" }), "dora"), /\/home\/ann/);
  await world.deploy(withPath({ relative: "./x", packed: btoa(FOREIGN) }), "dora");
});
