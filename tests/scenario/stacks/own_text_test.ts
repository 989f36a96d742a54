/** The cluster keeps a person's own text, with the variables and the other files apart. */
import assert from "node:assert/strict";
import { type Files, World } from "./world.ts";

const text = (keys: string, rest = "") =>
  `# Keep this comment.\nservices:\n  web: {image: "app:1", ${keys}}\n${rest}`;
const USES = 'environment: {PASSWORD: "${PASSWORD}"}';
const ENV = { ".env": "PASSWORD=hunter2\n" };
const MORE = { ".env": "PASSWORD=hunter2\nOTHER=1\n" };
const TOOL = '  tool: {image: "app:1", profiles: [tools]}\n';

interface Project {
  readonly files: Files;
  readonly flags?: string;
  readonly variables?: Files;
}

const PROJECTS: Readonly<Record<string, Project>> = {
  "variables": { files: { "compose.yaml": text(USES), ...ENV } },
  "a variable of the shell": {
    files: { "compose.yaml": text(USES) },
    variables: { PASSWORD: "hunter2" },
  },
  "a variable without a value": {
    files: { "compose.yaml": text("environment: [PASSWORD, UNSET]"), ...ENV },
  },
  "quotes and dollar signs in a value": {
    files: { "compose.yaml": text(`${USES}, env_file: .env`), ".env": `PASSWORD='hunter2 $A"#'` },
  },
  "an override file": {
    files: {
      "compose.yaml": text("environment: [A=1]"),
      "compose.override.yaml": `services: {web: {${USES}}}`,
      ...ENV,
    },
  },
  "a second file in a subfolder": {
    files: {
      "compose.yaml": text("environment: [A=1]"),
      "prod/compose.yaml": `services: {web: {${USES}}}`,
      ...ENV,
    },
    flags: " -f compose.yaml -f prod/compose.yaml",
  },
  "an env_file": {
    files: { "compose.yaml": text("env_file: conf/web.env"), "conf/web.env": "PASSWORD=hunter2" },
  },
  "env_file: .env": { files: { "compose.yaml": text("env_file: .env"), ...ENV } },
  "env_file: .env and a variable of the shell": {
    files: { "compose.yaml": text('env_file: .env, hostname: "${NAME}"'), ...ENV },
    variables: { NAME: "web1" },
  },
  "env_file: .env with a value that the shell replaces": {
    files: {
      "compose.yaml": text('env_file: .env, hostname: "${NAME}"'),
      ".env": "PASSWORD=hunter2\nNAME=web0\n",
    },
    variables: { NAME: "web1" },
  },
  "env_file: .env and a profile": {
    files: { "compose.yaml": text("env_file: .env", TOOL), ...ENV },
    flags: " --profile tools",
  },
  "a selected profile": {
    files: { "compose.yaml": text(USES, TOOL), ...ENV },
    flags: " --profile tools",
  },
  "a profile that is not selected": { files: { "compose.yaml": text(USES, TOOL), ...ENV } },
  "an included file": {
    files: {
      "compose.yaml": text("", "include: [db/compose.yaml]\n"),
      "db/compose.yaml": `services: {db: {image: "postgres:17", ${USES}}}`,
      ...ENV,
    },
  },
  "mounts outside the folder": {
    files: {
      "compose.yaml": text(`${USES}, volumes: ["../data:/d", "../conf:/c:ro", "/srv/none:/s"]`),
      ...{ ...ENV, "../conf/a": "a" },
    },
  },
  ".env as a mounted file": {
    files: { "compose.yaml": text(`${USES}, volumes: ["./.env:/e:ro"]`), ...MORE },
  },
  ".env as a secret": {
    files: {
      "compose.yaml": text(`${USES}, secrets: [s]`, "secrets: {s: {file: .env}}\n"),
      ...MORE,
    },
  },
  ".env as a config": {
    files: {
      "compose.yaml": text(`${USES}, configs: [c]`, "configs: {c: {file: .env}}\n"),
      ...MORE,
    },
  },
  "a config from a variable": {
    files: {
      "compose.yaml": text(`${USES}, configs: [c]`, "configs: {c: {environment: PASSWORD}}\n"),
      ...ENV,
    },
  },
  "mounts, a config and a secret": {
    files: {
      "compose.yaml": text(
        `${USES}, volumes: ["./data:/d", "./conf:/c:ro"], configs: [c], secrets: [s, t]`,
        "configs: {c: {file: motd}}\nsecrets: {s: {file: key}, t: {environment: PASSWORD}}\n",
      ),
      ...{ ...ENV, "conf/a": "a", motd: "hello", key: "key" },
    },
  },
};

for (const [name, { files, flags = "", variables = {} }] of Object.entries(PROJECTS)) {
  Deno.test(`the editor has the person's text, and deploys it unchanged: ${name}`, async () => {
    await using world = new World();
    world.write(files);
    await world.fleet(`up${flags}`, { variables });
    const before = world.services();
    assert.match(JSON.stringify(before), /PASSWORD=hunter2/);
    const shown = await world.editor();
    assert.equal(shown.File, `${files["compose.yaml"]}x-fleet-rules: compose\n`);
    const { Plan } = await world.deploy({ ...shown, Prune: true });
    assert.deepEqual(Plan.Changes, []);
    await world.fleet("stack edit -y --prune shop", { edit: (text) => `${text}# More.\n` });
    await world.fleet(`up -y${flags}`, { variables });
    assert.deepEqual(world.services(), before);
  });
}

const OTHERS: Readonly<Record<string, (world: World) => Promise<unknown>>> = {
  "fleet up on a laptop": (world) => world.fleet("up", { remote: true }),
  "fleet stack deploy": (world) => world.fleet("stack deploy shop"),
};

for (const [name, deploy] of Object.entries(OTHERS)) {
  Deno.test(`an unchanged edit changes no service after ${name}`, async () => {
    await using world = new World();
    const { files } = PROJECTS["mounts, a config and a secret"]!;
    world.write(files);
    await deploy(world);
    const before = world.services();
    assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
    assert.deepEqual(world.services(), before);
  });
}

Deno.test("an unchanged edit keeps an image that a client has built", async () => {
  await using world = new World();
  const File = "services: {web: {build: .}}\nx-fleet-rules: compose\n";
  const Digest = `sha256:${"1".repeat(64)}`;
  const empty = { MediaType: "", Size: 0, Blobs: [], Manifests: [], Nodes: ["node1"] };
  const image = { ID: "image1", Name: "shop/web", Digest, Tags: ["latest"], ...empty };
  world.change((tx) => tx.create("image", image));
  const Built = { shop_web: { Descriptor: { digest: Digest } } };
  await world.deploy({ File, Folder: { Path: "/shop", Home: "/root", Paths: [], Built } });
  assert.match(world.container("web").Image!, /@sha256:1/);
  assert.deepEqual((await world.deploy(await world.editor())).Plan.Changes, []);
});

Deno.test("the editor changes a variable, and a rollback brings the old one back", async () => {
  await using world = new World();
  world.write({ "compose.yaml": text(USES), ...ENV });
  await world.fleet("up");
  const Project = { Variables: [{ Name: "PASSWORD", Value: "new" }], Files: [] };
  await world.deploy({ ...await world.editor(), Project });
  assert.deepEqual(world.container("web").Env, ["PASSWORD=new"]);
  await world.fleet("stack rollback -y shop");
  assert.deepEqual(world.container("web").Env, ["PASSWORD=hunter2"]);
});

const secret = (keys: string) => text(`${USES}, secrets: [s]`, `secrets: {s: {${keys}}}\n`);
const build = (args: string) => text(`${USES}, build: {context: ., args: ${args}}`);

const PRIVATE: Readonly<Record<string, Files>> = {
  "nothing": { "compose.yaml": text(USES) },
  "an argument of a build": { "compose.yaml": build('{T: "${TOKEN}"}') },
  "a required argument of a build": { "compose.yaml": build('{T: "${TOKEN:?}"}') },
  "an argument without a value": { "compose.yaml": build("[TOKEN]") },
  "a secret's variable": { "compose.yaml": secret("environment: TOKEN") },
  "a secret's content": { "compose.yaml": secret('content: "${TOKEN}"') },
  "a secret's written content": { "compose.yaml": secret("content: swordfish") },
  "a secret's file": { "compose.yaml": secret("file: key"), key: "swordfish" },
  "a secret that no service has": {
    "compose.yaml": text(USES, "secrets: {s: {content: swordfish}}\n"),
  },
  "a secret of another profile": {
    "compose.yaml": text(
      USES,
      `${TOOL.replace("}", ", secrets: [s]}")}secrets: {s: {content: swordfish}}\n`,
    ),
  },
  "a build of another profile": {
    "compose.yaml": text(USES, TOOL.replace("}", ", build: {context: ., args: [TOKEN]}}")),
  },
  "a secret in an override file": {
    "compose.yaml": secret("file: key"),
    "compose.override.yaml": "secrets: {s: !override {content: swordfish}}",
  },
};

/** The stored version without `OnDisk`, and the answers that its deployer gets about it. */
async function shownVersion(world: World): Promise<string> {
  const stored = JSON.stringify(world.versions(), (key, value) => key === "OnDisk" ? 0 : value);
  const paths = ["", "/1", "/1/project", "/1/record"];
  const answers = paths.map((path) =>
    world.ask("GET", `/fleet/stacks/shop/versions${path}`, undefined, "dora")
  );
  return stored + JSON.stringify(await Promise.all(answers));
}

Deno.test("the cluster does not store a value that the shell gives only to a build", async () => {
  await using world = new World();
  world.write({ "compose.yaml": build('{T: "${TOKEN:?}"}'), ...ENV });
  await world.fleet("up --no-build", { variables: { TOKEN: "swordfish" } });
  assert.doesNotMatch(JSON.stringify(world.versions()), /swordfish/);
});

for (const [name, files] of Object.entries(PRIVATE)) {
  Deno.test(`no version shows a value that is used only by ${name}`, async () => {
    await using world = new World();
    world.write({ ...files, ".env": "PASSWORD=hunter2\nTOKEN=swordfish\n" });
    await world.fleet("up --no-build");
    assert.doesNotMatch(await shownVersion(world), /swordfish/);
    const before = world.services();
    await world.deploy(await world.editor());
    assert.deepEqual(world.services(), before);
  });
}

Deno.test("only the stack's own deployers read its file and variables", async () => {
  await using world = new World();
  world.write({ "compose.yaml": text(USES), ...ENV });
  await world.fleet("up");
  await world.fleet("up -p blog");
  assert.equal((await world.editor(1, "dora")).Project.Variables[0]?.Value, "hunter2");
  const path = "/fleet/stacks/blog/versions/1";
  for (const end of ["", "/project", "/record"]) {
    await assert.rejects(world.ask("GET", path + end, undefined, "dora"), /may not read the files/);
  }
});

const SECRET = "secrets: {s: {environment: TOKEN}}";
const WEB = 'web: {image: app, secrets: [s], environment: {MODE: "${MODE}"}}';
const UNSHOWN: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "a secret of an included file": {
    "compose.yaml": "include: [web.yaml]",
    "web.yaml": `services: {${WEB}}\n${SECRET}`,
  },
  "an included project's .env": {
    "compose.yaml": "include: [db/compose.yaml]",
    "db/compose.yaml": 'services: {db: {image: app, environment: {A: "${A}"}}}',
    "db/.env": "A=first\nUNUSED=tulip\n",
  },
  "a service of an inactive profile": {
    "compose.yaml":
      `services: {${WEB}, tool: {image: app, profiles: [x], command: "\${TOKEN}", env_file: tool.env}}\n${SECRET}`,
    "tool.env": "KEY=tulip\n",
  },
};

for (const [name, files] of Object.entries(UNSHOWN)) {
  Deno.test(`a version shows no value from ${name}`, async () => {
    await using world = new World();
    world.write({ ...files, ".env": "MODE=plain\nTOKEN=tulip\n" });
    await world.fleet("up");
    const request = await world.editor();
    assert.ok(request.File.startsWith(files["compose.yaml"]!), request.File);
    assert.doesNotMatch(await shownVersion(world), /tulip/);
    assert.deepEqual((await world.deploy(request)).Plan.Changes, []);
  });
}

Deno.test("a file of variables may have no value that the service gets", async () => {
  await using world = new World();
  for (
    const [keys, content] of [
      ["env_file: .env", "# TZ=hunter2\n"],
      ["env_file: .env", ""],
      ["env_file: .env", "TZ\n"],
      ["env_file: .env, environment: [A=1]", "A=hunter2\n"],
      ["label_file: .env", "# TZ=hunter2\n"],
      [`env_file: ${world.root}/shop/.env`, ""],
    ] as const
  ) {
    world.write({ "compose.yaml": text("env_file: .env"), ".env": "TZ=hunter2\n" });
    await world.fleet("up");
    world.write({ "compose.yaml": text(keys), ".env": content });
    await world.fleet("up");
    const shown = await world.editor();
    assert.doesNotMatch(JSON.stringify([world.spec("web"), shown]), /hunter2/);
    assert.deepEqual((await world.deploy(shown)).Plan.Changes, []);
    for (const _ of ["back", "forth"]) await world.fleet("stack rollback -y shop");
  }
});
