/** One history leaves the same objects in the store, whichever way it was deployed. */
import assert from "node:assert/strict";
import { FOLDERS_LABEL, STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { PACKED_LABEL, unpack } from "@/src/model/project_files/packed_files.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { fileReader } from "@/src/wiring/file_reader.ts";
import { type Files, STACK, World } from "./world.ts";

const COMPOSE = `# The shop.
x-fleet-rules: compose
services:
  web:
    image: nginx:\${TAG}
    ports: ["8080:80"]
    configs: [motd]
    volumes: ["./site.conf:/etc/site.conf:ro", "./data:/data"]
  db:
    image: postgres:17
    environment: {PASSWORD: "\${PASSWORD}"}
configs:
  motd: {file: motd.txt}
`;
const FIRST = {
  "compose.yaml": COMPOSE,
  ".env": "PASSWORD=hunter2\nTAG=1\n",
  "motd.txt": "hello",
  "site.conf": "listen 80",
};
const SECOND = {
  "compose.yaml": COMPOSE.replace("8080", "8081"),
  ".env": "PASSWORD=swordfish\nTAG=2\n",
  "motd.txt": "welcome",
  "site.conf": "listen 81",
};
const REFUSED = {
  ...FIRST,
  "compose.yaml": COMPOSE.replace("postgres:17", 'postgres:18\n    ports: ["8080:5432"]'),
};

interface Way {
  deploy(world: World, files: Files): Promise<unknown>;
  down(world: World): Promise<unknown>;
  rollback(world: World): Promise<unknown>;
}

const commandLine = (remote: boolean): Way => ({
  deploy(world, files) {
    world.write(files);
    return world.fleet("up", { remote });
  },
  down: (world) => world.fleet("down", { remote }),
  rollback: (world) => world.fleet("stack rollback -y --to 1 shop", { remote }),
});

const dashboard: Way = {
  deploy(world, { "compose.yaml": File = "", ".env": env = "", ...files }) {
    const entries = (all: string[][]) => all.map(([Name = "", Value = ""]) => ({ Name, Value }));
    const Variables = entries(env.trim().split("\n").map((line) => line.split("=")));
    return world.deploy({ File, Project: { Variables, Files: entries(Object.entries(files)) } });
  },
  down: (world) => world.ask("POST", `${STACK}/down`, {}),
  rollback: async (world) => await world.deploy(await world.editor(1)),
};

const WAYS: Readonly<Record<string, Way>> = {
  "the dashboard": dashboard,
  "the command line on a laptop": commandLine(true),
  "the command line on the node": commandLine(false),
  // A repository only deploys. A person takes its stack down, or rolls it back.
  "Git": { ...dashboard, deploy: (world, files) => world.commit(files) },
};

const HISTORY: Readonly<Record<string, (way: Way, world: World) => Promise<unknown>>> = {
  "deploy": (way, world) => way.deploy(world, FIRST),
  "change": (way, world) => way.deploy(world, SECOND),
  "unchanged": (way, world) => way.deploy(world, SECOND),
  "refused": (way, world) => assert.rejects(way.deploy(world, REFUSED), /8080/),
  "down": (way, world) => way.down(world),
  "deploy again": (way, world) => way.deploy(world, SECOND),
  "rollback": (way, world) => way.rollback(world),
};

/** The stored result, without ids and times. The comments name all that may differ. */
function stored(world: World) {
  const { store } = world;
  const files = [...store.all("secret"), ...store.all("config")];
  const contentOf = (id: string) => {
    const { Data = "", Labels = {} } = files.find(({ ID }) => ID === id)!.Spec;
    if (!(PACKED_LABEL in Labels)) return atob(Data);
    return unpack(Uint8Array.fromBase64(Data)).map(({ bytes }) => new TextDecoder().decode(bytes));
  };
  // Git also records a refusal, because no person sees it happen. That takes a number.
  const versions = world.versions().filter(({ Aborted }) => !Aborted);
  const { Rules, Data, Current = "" } = store.get("stack", "shop")!;
  const all = {
    Rules,
    Data: Data.map(({ Node: _, ...rest }) => rest),
    Result: store.get("deployment", Current)?.Result,
    // The author differs, and so does the folder in which a client has read the files.
    versions: versions.map(({ File, Project, Overrides, Parts }) => ({
      ...{ File, Overrides, Variables: Project?.Variables },
      Services: Parts?.Services,
      Files: Parts?.Files.map(({ Name, ID }) => [Name, contentOf(ID)]),
    })),
    services: world.services().map(({ Spec }) => {
      // The repository marks its services, and a project on a node names that node.
      const { [REPO_LABEL]: _, [FOLDERS_LABEL]: __, ...Labels } = Spec.Labels ?? {};
      return { ...Spec, Labels };
    }),
  };
  // A rollback creates no folder of a project on a node, because the project may have moved.
  const kept = (key: string, value: unknown) => key === "BindOptions" ? undefined : value;
  const text = JSON.stringify(all, kept).replaceAll(/"of\d{23}"/g, (quoted) => {
    const id = JSON.parse(quoted);
    return JSON.stringify(store.get("network", id)?.Spec.Name ?? contentOf(id));
  });
  // A project on a node has its data in its own folder.
  return JSON.parse(text.replaceAll(`${world.root}/shop/`, `${STACKS_FOLDER}/shop/`));
}

async function results(way: Way) {
  await using world = new World();
  const all: Record<string, ReturnType<typeof stored>> = {};
  for (const [name, step] of Object.entries(HISTORY)) {
    await step(way, world);
    all[name] = stored(world);
  }
  return all;
}

Deno.test("all ways to deploy leave the same stack, versions and services", async (t) => {
  const expected = await results(dashboard);

  await t.step("the history does what it says", () => {
    const { deploy, change, unchanged, refused, down, rollback } = expected;
    const counts = Object.values(expected).map(({ versions }) => versions.length);
    assert.deepEqual(counts, [1, 2, 2, 2, 2, 3, 4]);
    assert.notDeepEqual(change.services, deploy.services);
    assert.deepEqual([unchanged, refused], [change, change]);
    assert.deepEqual([down.services, down.Data], [[], change.Data]);
    assert.deepEqual(expected["deploy again"].services, change.services);
    assert.deepEqual(rollback.services, deploy.services);
    assert.deepEqual(rollback.versions[3], deploy.versions[0]);
    const targets = deploy.Data.map(({ Target }: { Target: string }) => Target);
    assert.deepEqual(targets.sort(), ["/data", "/var/lib/pg"]);
  });

  for (const [name, way] of Object.entries(WAYS).slice(1)) {
    await t.step(name, async () => {
      const found = await results(way).finally(() => fileReader.release());
      for (const step of Object.keys(HISTORY)) {
        assert.deepEqual({ [step]: found[step] }, { [step]: expected[step] });
      }
    });
  }
});
