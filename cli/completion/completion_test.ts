import assert from "node:assert/strict";
import { COMMANDS } from "../commands.ts";
import { everyPage } from "../man/man.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { FakeEnvironment, runFleet } from "../testing/fake_environment.ts";
import { needing } from "@/tests/support/needs.ts";

const NAMES: Readonly<Record<string, unknown>> = {
  "/services": [
    { Spec: { Name: "web", TaskTemplate: { ContainerSpec: { Image: "nginx" } } } },
    { Spec: { Name: "worker" } },
    { Spec: { Name: "db" } },
  ],
  "/nodes": [{ Spec: {}, Description: { Hostname: "h1" }, Status: { State: "ready" } }],
  "/networks": [{ Name: "back" }],
};

async function values(...words: string[]): Promise<string[]> {
  await using agent = new FakeAgent(({ path }) => NAMES[path]);
  const { out } = await runFleet(["__complete", ...words], { host: agent.host });
  return out.split("\n").filter((line) => line !== "").map((line) => line.split("\t")[0]!);
}

Deno.test("commands, verbs and flags complete from their definitions", async () => {
  assert.deepEqual(await values("serv"), ["service"]);
  assert.deepEqual(await values("service", "lo"), ["logs"]);
  assert.deepEqual(await values("-H", "unix:///x", "node", "dr"), ["drain"]);
  assert.deepEqual(await values("service", "scale", "--det"), ["--detach"]);
  assert.deepEqual(await values("node", "update", "--availability", "d"), ["drain"]);
  assert.deepEqual(await values("nonsense", ""), []);
});

Deno.test("completion offers the matching names, without those already on the command line", async () => {
  assert.deepEqual(await values("service", "rm", "w"), ["web", "worker"]);
  assert.deepEqual(await values("service", "rm", "web", "w"), ["worker"]);
  assert.deepEqual(await values("node", "drain", ""), ["h1"]);
  assert.deepEqual(await values("service", "create", "--network", ""), ["back"]);
  assert.deepEqual(await values("backup", ""), [":files"]);
  assert.deepEqual(await values("service", "scale", "w"), ["web", "worker"]);
  assert.deepEqual(await values("ps", "we"), ["web"]);
  assert.deepEqual(await values("join-token", ""), ["worker", "manager"]);
  assert.deepEqual(await values("completion", ""), ["bash", "zsh", "fish"]);
  assert.deepEqual(await values("lab", "exec", "h2"), ["h2"]);
});

Deno.test("the verbs of fleet compose complete the services in the project's files", async () => {
  const files = { "other.yaml": "services: {db: {env_file: absent}, web: {profiles: [a]}}" };
  const words = ["__complete", "compose", "-f", "other.yaml", "exec", ""];
  assert.equal((await runFleet(words, { files })).out, "db\nweb\n");
});

Deno.test("words that bash has split at = : and @ are put together again", async () => {
  assert.deepEqual(await values("node", "update", "--label-add", "zone", "=", "b", "h"), ["h1"]);
  assert.deepEqual(
    await values(
      "service",
      "update",
      "--publish-add",
      "80",
      ":",
      "80",
      "--replicas",
      "=",
      "3",
      "d",
    ),
    ["db"],
  );
  const host = ["-H", "ssh", ":", "//root", "@", "h1", ":", "22"];
  assert.deepEqual(await values(...host, "node", "dr"), ["drain"]);
  assert.deepEqual(await values("service", "scale", "web", "=", "3", "w"), ["worker"]);
  // Bash replaces only the part after the `=`, so the completions do not repeat the flag.
  assert.deepEqual(await values("node", "update", "--availability", "=", "d"), ["drain"]);
  assert.deepEqual(await values("service", "create", "--network", "="), ["back"]);
  assert.deepEqual(await values("backup", "--passphrase-file", "=", "/ro"), [":files"]);
});

Deno.test("names with line breaks or leading dashes are not offered", async () => {
  await using agent = new FakeAgent(({ path }) =>
    path === "/nodes"
      ? ["h1", "--force", "a\nb", ":files"].map((Hostname) => ({
        Spec: {},
        Description: { Hostname },
        Status: { State: "ready\nh2" },
      }))
      : undefined
  );
  const { out } = await runFleet(["__complete", "node", "rm", ""], { host: agent.host });
  assert.equal(out, "h1\n");
});

Deno.test("names come from the current context or the cluster that a flag names", async () => {
  await using agent = new FakeAgent(({ path }) => NAMES[path]);
  const contexts = {
    current: "lab",
    contexts: { lab: { host: agent.host }, far: { host: "ssh://ann@far" } },
  };
  const names = async (...words: string[]) => {
    const { out } = await runFleet(["__complete", ...words], {
      variables: { FLEET_CONFIG: "/config" },
      files: { "/config/contexts.json": JSON.stringify(contexts) },
    });
    return out.split("\n").filter(Boolean).map((line) => line.split("\t")[0]);
  };
  assert.deepEqual(await names("exec", "w"), ["web", "worker"]);
  assert.deepEqual(await names("ssh", ""), ["h1"]);
  assert.deepEqual(await names("context", "use", ""), ["default", "far", "lab"]);
  assert.deepEqual(await names("-c", "far", "ssh", ""), []);
  assert.deepEqual(await names("-c", "default", "machine", "rm", ""), []);
  assert.deepEqual(await names("--context=far", "ssh", ""), []);
  assert.deepEqual(await names("-H=unix:///nowhere/fleet.sock", "ssh", ""), []);
});

Deno.test("without an agent completion prints nothing and succeeds", async () => {
  const { code, out, err } = await runFleet(["__complete", "service", "rm", ""], {
    host: "unix:///nowhere/fleet.sock",
  });
  assert.deepEqual([code, out, err], [0, "", ""]);
});

for (const shell of ["bash", "zsh", "fish"]) {
  needing(shell).test(`${shell} accepts the completion script`, async () => {
    const { out } = await runFleet(["completion", shell]);
    const folder = await Deno.makeTempDir();
    try {
      await Deno.writeTextFile(`${folder}/script`, out);
      const { success, stderr } = await new Deno.Command(shell, {
        args: ["-n", `${folder}/script`],
      }).output();
      assert(success, new TextDecoder().decode(stderr));
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  });
}

Deno.test("bash offers the candidates that fleet prints", async () => {
  const { out: script } = await runFleet(["completion", "bash"]);
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(
      `${folder}/fleet`,
      '#!/bin/sh\nshift; [ "$*" = "service rm w" ] && printf "web\\tnginx\\nworker\\n"\n',
      { mode: 0o755 },
    );
    const { stdout } = await new Deno.Command("bash", {
      args: [
        "-c",
        `${script}\nCOMP_WORDS=(fleet service rm w) COMP_CWORD=3; _fleet; echo "\${COMPREPLY[@]}"`,
      ],
      env: { PATH: `${folder}:/usr/bin:/bin` },
    }).output();
    assert.equal(new TextDecoder().decode(stdout), "web worker\n");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("every command has a manual page that names its flags", async () => {
  const pages = await everyPage({ env: new FakeEnvironment(), commands: COMMANDS });
  assert(pages.size > 60);
  const page = pages.get("fleet-service-scale")!;
  assert.match(page, /^\.TH FLEET\\-SERVICE\\-SCALE 1/);
  assert.match(page, /^\.B \\-d, \\-\\-detach$/m);
  assert.match(page, /^\.SH EXAMPLES\n\.nf\nfleet service scale/m);
  assert.match(pages.get("fleet")!, /^\.SH COMMANDS[^]*fleet\\-service/m);
});
