/**
 * Tests deploying stacks from a real Git server over HTTP and SSH, using the commands in
 * docs/reference/git.md.
 */
import assert from "node:assert/strict";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { GitServer } from "../../support/repos/git_server.ts";
import { until } from "../../support/until.ts";
import { callWebhook, web } from "./sample_repo.ts";

const SECRET = "    configs: [word]\nconfigs:\n  word: { file: word.txt }\n";

/** The environment of a service's running tasks. Its VERSION shows which commit is deployed. */
async function versions(lab: FleetLab, service: string, host = "h1"): Promise<string> {
  const tasks = await lab.running(service, host) as unknown as {
    Spec: { ContainerSpec: { Env?: string[] } };
  }[];
  return tasks.map(({ Spec }) => Spec.ContainerSpec.Env?.join()).join();
}

Deno.test("stacks follow a Git repository", async (t) => {
  const options = { agentArgs: ["--ui-addr", "127.0.0.1:2380"] };
  await withFleetLab("repos", 3, async (lab) => {
    await lab.form({ managers: 3 });
    const h3 = lab.host("h3");
    const server = await GitServer.start(h3.address, async (command) => {
      const { code, stdout, stderr } = await h3.exec(command, { timeoutMs: 60_000 });
      assert.equal(code, 0, stdout + stderr);
    });
    const typed = (line: string) => lab.host("h1").exec(["sh", "-c", line], { timeoutMs: 120_000 });
    const ls = (host = "h1") =>
      lab.fleet(host, "repo", "ls", "--format", "{{.Stack}} {{.Commit}} {{.State}}");
    try {
      let commit = await server.push({
        "apps/web/compose.yaml": web("1", SECRET),
        "apps/web/word.txt": "hello",
        "apps/built/Dockerfile": "FROM busybox:latest\nCMD sleep 100000\n",
        "apps/built/compose.yaml": "services: { web: { build: ., stop_grace_period: 1s } }\n",
        "apps/bind/compose.yaml": web("1").replace(
          "    stop",
          "    volumes: [../../../word.txt:/w]\n    stop",
        ),
        "apps/bad/compose.yaml": "services:\n  x:\n    imag: y\n",
        "apps/spy/compose.yaml": web("1", SECRET.replace("word.txt", "/etc/hostname")),
      });
      await Deno.writeTextFile(`${server.folder}/token`, server.token);

      await t.step("a dry run shows the changes and leaves nothing", async () => {
        const { stdout } = await typed(
          `fleet repo add --dry-run --token-file ${server.folder}/token ${server.http}`,
        );
        assert.match(stdout, /web:\n(.*\n)* {2}service web_web: is created/);
        assert.match(stdout, /bad: .*compose\.yaml:3.*imag/);
        assert.equal(await ls(), "");
        assert.equal((await lab.fleet("h1", "secret", "ls", "-q")).trim(), "");
      });

      let hook = "";
      await t.step("each folder is a stack; an invalid file affects only its own", async () => {
        await typed(`fleet repo add --token-file ${server.folder}/token ${server.http}`);
        assert.match((await typed("fleet repo ls")).stdout, /home +web +\w{7} .*in step/);
        await lab.fleet("h1", "repo", "rm", "home");
        const { code, stdout } = await lab.try(
          "h1",
          ...["repo", "add", "--token-file", `${server.folder}/token`, "--path", "apps"],
          ...["--every", "1h", "--webhook", "--report", "gitea", "--prune", server.http],
        );
        assert.equal(code, 1, "not all stacks run");
        hook = /Its secret: (\S+)/.exec(stdout)![1]!;
        const short = commit.slice(0, 7);
        const state = await ls();
        assert.match(state, new RegExp(`web ${short} in step with ${short}`));
        assert.match(state, new RegExp(`built ${short} in step with ${short}`));
        assert.match(state, new RegExp(`bad ${short} failed[:;] .*imag`));
        assert.match(state, new RegExp(`bind ${short} failed[:;] .*outside the repository`));
        assert.match(state, new RegExp(`spy ${short} failed[:;] .*outside the repository`));
        assert.equal(await versions(lab, "web_web"), "VERSION=1");
        assert.match(await lab.fleet("h1", "doctor", "--quiet"), /stack bad of repo home.*imag/);
        assert.match(await lab.fleet("h1", "audit"), new RegExp(`repo home at ${short}`));
        const statuses = await Deno.readTextFile(`${server.folder}/statuses`);
        assert.match(statuses, new RegExp(`${commit} .*"failure".*bad, bind, spy`));
      });

      await t.step("a signed webhook deploys without the next poll", async () => {
        commit = await server.push({
          "apps/web/compose.yaml": web("2", SECRET),
          "apps/bad/compose.yaml": "",
        });
        assert.equal(await callWebhook(lab.host("h1"), "another secret"), "403");
        assert.equal(await callWebhook(lab.host("h1"), hook), "204");
        await until(
          "the commit runs",
          async () => (await ls()).includes(`web ${commit.slice(0, 7)} in step`),
        );
        assert.equal(await versions(lab, "web_web"), "VERSION=2");
      });

      await t.step("changes by hand are shown, and undone on request", async () => {
        await lab.fleet("h1", "service", "update", "-q", "--env-add", "VERSION=mine", "web_web");
        const token = ["--detach", "home"];
        await lab.fleet("h1", "repo", "sync", ...token);
        await until(
          "the commit's version",
          async () => await versions(lab, "web_web") === "VERSION=2",
        );
      });

      await t.step("a stop outlasts commits, rollbacks and Docker's deployments", async () => {
        const file = `${server.folder}/by-hand.yaml`;
        for (const version of ["1", "2"]) {
          await Deno.writeTextFile(
            file,
            web(version, "    deploy: {update_config: {monitor: 1s}}\n"),
          );
          await lab.fleet("h1", "stack", "deploy", "-q", "-c", file, "hand");
        }
        await lab.fleet("h1", "stop", "web_web", "hand_web");
        await server.push({ "apps/web/compose.yaml": web("3", SECRET) });
        await lab.try("h1", "repo", "sync", "home");
        assert.match(await ls(), /in step with \w+, but stopped: web_web/);
        const deploy = `stack deploy --resolve-image never -c ${file} hand`;
        for (
          const line of [
            `fleet ${deploy}`,
            "fleet stack rollback -d --yes hand",
            "fleet service rollback -d hand_web",
            `docker -H "$FLEET_HOST" ${deploy}`,
          ]
        ) {
          const { code, stdout, stderr } = await typed(line);
          assert.equal(code, 0, stderr);
          assert.match(
            stdout + stderr,
            /stays stopped until: fleet start hand_web/,
            `${line}: ${stdout}${stderr}`,
          );
        }
        for (const name of ["web_web", "hand_web"]) assert.equal(await versions(lab, name), "");
        await lab.fleet("h1", "start", "web_web");
        assert.equal(await versions(lab, "web_web"), "VERSION=3");
      });

      await t.step("a pause holds a release back, and a new token keeps the webhook", async () => {
        const hookId = () =>
          lab.fleet("h1", "secret", "inspect", "--format", "{{.ID}}", "home.repo-hook");
        const before = await hookId();
        await lab.fleet("h2", "repo", "pause", "home");
        await server.link(
          "apps/web/lib",
          await server.push({
            ".gitattributes": "*.bin filter=lfs\n",
            "word.bin": await server.storeLarge("large"),
          }),
        );
        await server.push({
          ".gitmodules": '[submodule "lib"]\npath = apps/web/lib\nurl = ../home.git\n',
          "apps/web/compose.yaml": web("4", SECRET.replace("word.txt", "lib/word.bin")),
        });
        await server.tag("v1");
        await Deno.remove(`${server.folder}/work/apps/web/lib`);
        await server.push({ "word.bin": "", "apps/web/compose.yaml": web("5", SECRET) });
        await Deno.writeTextFile(`${server.folder}/new`, `${server.token}\n`);
        await lab.try(
          "h1",
          "repo",
          "update",
          "--tag",
          "v*",
          "--token-file",
          `${server.folder}/new`,
          "home",
        );
        assert.match(await ls(), /web \w+ paused at/);
        assert.equal(await versions(lab, "web_web"), "VERSION=3");
        await lab.try("h1", "repo", "resume", "home");
        assert.equal(await versions(lab, "web_web"), "VERSION=4", await ls());
        assert.equal(await lab.fleet("h1", "exec", "web_web", "cat", "/word"), "large");
        assert.equal(await hookId(), before);
        await lab.fleet("h1", "repo", "update", "-d", "--branch", "main", "home");
      });

      await t.step("hostile files fail alone, reveal nothing and start no program", async () => {
        const mark = `${server.folder}/started`;
        await Deno.writeTextFile(`${server.folder}/docker`, `#!/bin/sh\n: >${mark}\n`, {
          mode: 0o755,
        });
        const built = (use: string) =>
          `services: { web: { build: { secrets: [${use}] } } }\nsecrets: { s: { environment: PATH } }\n`;
        await server.push({
          "hostile/path/compose.yaml": built("s"),
          "hostile/path/.env": `PATH=${server.folder}\n`,
          "hostile/path/Dockerfile": "FROM busybox:latest\nRUN false\n",
          "hostile/comma/compose.yaml": built(`{ source: s, target: "s,source=${mark}" }`),
          "hostile/comma/.env": "PATH=x\n",
          "hostile/ports/compose.yaml": web("1", `    ports: [${'"1-65535",'.repeat(400)}]\n`),
          "hostile/typo/compose.yaml": web("1"),
          "hostile/typo/.env": "PASSWORD hunter2\n",
        });
        const flags = ["--token-file", `${server.folder}/token`, "--path", "hostile"];
        await lab.try("h1", "repo", "add", "--name", "hostile", ...flags, server.http);
        const state = await ls();
        await lab.fleet("h1", "repo", "rm", "hostile");
        await assert.rejects(Deno.stat(mark), Deno.errors.NotFound);
        assert.match(state, /path \w+ failed[:;] .*its image was not built/);
        assert.match(state, /comma \w+ failed[:;] .*build\.secrets/);
        assert.match(state, /ports \w+ failed[:;] .*more than 32768 ports/);
        assert.match(state, /typo \w+ failed[:;] hostile\/typo\/\.env:1: /);
        assert.doesNotMatch(state, /hunter2/);
      });

      await t.step("stacks that left the repository are removed, but never all", async () => {
        commit = await server.push({
          "apps/spy/compose.yaml": "",
          "apps/bind/compose.yaml": "",
          "apps/built/Dockerfile": "",
          "apps/built/compose.yaml": "",
          "apps/new/compose.yaml": web("1"),
        });
        await lab.try("h1", "repo", "sync", "home");
        assert.doesNotMatch(await ls(), /spy|bad|bind|built/);
        await lab.converged("new_web", 1);
        await server.push({
          "apps/new/compose.yaml": "",
          "apps/web/compose.yaml": "",
          "apps/web/word.txt": "",
        });
        const { stderr } = await lab.try("h1", "repo", "sync", "home");
        assert.match(stderr, /the folder apps has no compose file; nothing was removed/);
        assert.equal((await lab.running("new_web")).length, 1);
        commit = await server.push({ "apps/new/compose.yaml": web("2") });
        await lab.fleet("h1", "repo", "sync", "home");
        assert.equal(
          (await lab.fleet("h1", "stack", "ls", "--format", "{{.Name}}")).trim(),
          "hand\nnew",
        );
        await lab.fleet("h1", "repo", "rm", "home");
        assert.equal((await lab.fleet("h1", "secret", "ls", "-q")).trim(), "");
      });

      await t.step("over SSH, changes wait for approval, and a new leader continues", async () => {
        const key = ["--key-file", `${server.folder}/key`, "--path", "apps", "--every", "10s"];
        await lab.fleet("h2", "repo", "add", "--name", "own", "--approve", ...key, server.ssh);
        // The stack is already running, so approving only marks it as managed by this repo.
        assert.match(await ls("h2"), /new .*waits for your approval/);
        const taken = await lab.fleet("h2", "repo", "approve", "--yes", "own");
        assert.match(taken, /Labels\.io\.fleet\.repo: .*own/);
        await until("the stack is the repo's", async () => /new .* in step/.test(await ls("h2")));
        const leader =
          (await lab.fleet("h2", "node", "ls", "--format", "{{.Hostname}} {{.ManagerStatus}}"))
            .split("\n").find((line) => line.endsWith("Leader"))!.split(" ")[0]!;
        if (leader !== "h3") await lab.host(leader).crash();
        const alive = leader === "h2" ? "h1" : "h2";
        commit = await server.push({ "apps/new/compose.yaml": web("3") });
        await until("the change waits", async () => {
          return /waits for your approval/.test((await lab.try(alive, "repo", "ls")).stdout);
        }, 90_000);
        assert.equal(await versions(lab, "new_web", alive), "VERSION=2");
        const said = await lab.fleet(alive, "repo", "approve", "--yes", "own");
        assert.match(said, /VERSION/);
        await until(
          "the approved version runs",
          async () => await versions(lab, "new_web", alive) === "VERSION=3",
        );
      });
    } finally {
      await server.close();
    }
  }, options);
});
