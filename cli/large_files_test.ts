/** Large files are refused before they are read, and a project is read once and in linear time. */
import assert from "node:assert/strict";
import process from "node:process";
import { loadStack } from "@/src/core/stack/load/load.ts";
import { Usage } from "@/src/features/stacks/read/client/used_files.ts";
import { cliEnvironment } from "@/src/wiring/cli_environment.ts";
import { composeCluster } from "@/tests/support/compose_cluster.ts";
import { runCli } from "./main.ts";
import { FakeEnvironment } from "./testing/fake_environment.ts";

const MIB = 1024 * 1024;
const WEB = "services: {web: {image: x}}";

/** Runs a command with the real reader of files. A number stands for a sparse file of that size. */
async function inFolder(command: string, files: Readonly<Record<string, string | number>>) {
  await using cluster = composeCluster();
  const folder = await Deno.makeTempDir();
  try {
    for (const [name, content] of Object.entries(files)) {
      await Deno.writeTextFile(`${folder}/${name}`, typeof content === "string" ? content : "");
      if (typeof content === "number") await Deno.truncate(`${folder}/${name}`, content);
    }
    const env = new FakeEnvironment({ variables: { FLEET_HOST: cluster.agent.host } });
    const real = cliEnvironment(env.build);
    const reads: string[] = [];
    env.readFile = (path, use) => {
      const name = path.replace("/work/", "");
      reads.push(name);
      return real.readFile(name.startsWith("/") ? name : `${folder}/${name}`, use!);
    };
    const code = await runCli(command.split(" "), env);
    return { code, err: env.err.text, reads: reads.sort(), writes: cluster.agent.writes };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("a file past its limit is refused by its size", async () => {
  const compose = /more than 4 MiB, the limit for a compose file/;
  const variables = /more than 512 MiB, the limit for a file of variables/;
  const other = /more than 16 MiB, the limit for such a file/;
  const secret = "services: {web: {image: x, secrets: [s]}}\nsecrets: {s: {file: big}}";
  const cases: [command: string, file: string, name: string, mib: number, RegExp][] = [
    ["up -f big", WEB, "big", 13, compose],
    ["compose ps", WEB, "compose.override.yaml", 13, compose],
    ["up", `include: [big]\n${WEB}`, "big", 13, compose],
    ["up", "services: {web: {extends: {file: big, service: a}}}", "big", 13, compose],
    ["up", "services: {web: {image: x, env_file: big}}", "big", 49, /16 million characters, the/],
    ["up", secret, "big", 25, /more than 24 MiB, the limit for a stack's secrets and configs/],
    ["up", WEB, ".env", 513, variables],
    ["up --env-file big", WEB, "big", 513, variables],
    ["secret create s big", WEB, "big", 17, other],
    ["secret create s /dev/zero", WEB, "unused", 0, other],
    ["backup --inspect big", WEB, "big", 513, /more than 512 MiB, the limit for a backup/],
  ];
  for (const [command, file, name, mib, message] of cases) {
    const { code, err, writes } = await inFolder(command, {
      "compose.yaml": file,
      [name]: mib * MIB,
    });
    assert.match(err, message, command);
    assert.notEqual(code, 0);
    assert.deepEqual(writes, []);
  }
});

Deno.test("the limit of a project's file leaves room for characters of three bytes", async () => {
  const comment = `# ${"€".repeat(1.5 * MIB)}\n`;
  const { code, err } = await inFolder("up -d", {
    "compose.yaml": "include: [more.yaml]",
    "more.yaml": comment + WEB,
  });
  assert.equal(code, 0, err);
});

Deno.test("compose up and create read a project as often as up does, and warn as it does", async () => {
  const files = {
    "compose.yaml": "services: {web: {image: 'x${TAG}', env_file: web.env}}",
    "web.env": "A=1",
  };
  const ofProject = (reads: readonly string[]) => reads.filter((name) => name in files);
  const plain = await inFolder("up -d", files);
  for (const command of ["compose up -d", "compose create"]) {
    const { code, err, reads } = await inFolder(command, files);
    assert.equal(code, 0, err);
    assert.deepEqual(ofProject(reads), ofProject(plain.reads));
    assert.equal(err.match(/TAG/g)?.length, 1, err);
  }
});

Deno.test("the time for env files grows no faster than their variables", async () => {
  const processorTimeFor = async (count: number): Promise<number> => {
    const lines = (prefix: string) =>
      Array.from({ length: count }, (_, i) => `V${i}=${prefix}${i}.\n`).join("");
    const usage = new Usage();
    const { file } = await loadStack(
      [{ name: "compose.yaml", text: "services: {web: {image: x, env_file: [old, new]}}" }],
      usage.watch({
        places: { folder: "/work", home: "/root" },
        lookup: () => undefined,
        readText: (path) => Promise.resolve(lines(path.endsWith("old") ? "va" : "vb")),
      }),
    );
    const before = process.cpuUsage();
    const { files } = usage.shown(file, []);
    const { user, system } = process.cpuUsage(before);
    assert.deepEqual([...files.values()], ["", lines("vb")]);
    return user + system;
  };
  const few = await processorTimeFor(1_000);
  const many = await processorTimeFor(24_000);
  assert.ok(many < 72 * few, `24 times the variables took ${many / few} times as long`);
});
