/** `fleet up` and `fleet down` on two hosts, beginning with a project of the real Docker Compose. */
import assert from "node:assert/strict";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { BINARY } from "../support/fleet_lab.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

/** Each container of `db` adds its name to four kinds of data, and leaves a mark if it is not alone. */
const FILE = `services:
  db:
    image: keeper:1
    restart: always
    ports: ["8341:80"]
    env_file: db.env
    volumes: ["rows:/d/named", "/d/bare", "./files:/d/folder"]
    stop_grace_period: 0s
    healthcheck: { test: "test ! -e /d/named/hold", interval: 500ms, retries: 1000 }
    command:
      - sh
      - -c
      - |
        for d in named bare folder image; do echo $$HOSTNAME >>/d/$$d/starts; done
        echo "$$WORD" >/d/word
        httpd -h /d
        while [ $$(tail -n1 /d/named/starts) = $$(hostname) ]; do usleep 200000; done
        touch /d/named/second
  once:
    image: busybox:latest
    restart: "no"
    volumes: ["./runs:/r"]
    command: sh -c 'echo run >>/r/all; exit \${CODE:-0}'
volumes: { rows: }
`;

Deno.test("fleet up takes a project over from Docker Compose and keeps its data", async (t) => {
  const root = await Deno.makeTempDir();
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(root, { recursive: true }) };
  const cwd = `${root}/My.Diary`;
  await Deno.mkdir(cwd);
  await Deno.writeTextFile(`${cwd}/compose.yaml`, FILE);
  await Deno.writeTextFile(`${cwd}/db.env`, 'WORD="two words" # a comment\n');
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    const h1 = lab.host("h1");
    const run = (argv: string[], env = {}) =>
      capture(argv, { cwd, env: { ...h1.env(), ...env }, timeoutMs: 120_000 });
    const must = async (argv: string[], env = {}) => {
      const { code, stdout, stderr } = await run(argv, env);
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    };
    const fleet = (...args: string[]) => must([BINARY, ...args]);
    const compose = async (...args: string[]) =>
      await must([await fetchCompose(), ...args], {
        DOCKER_HOST: `unix://${h1.layout.engineSocket}`,
      });
    const old = async () =>
      (await h1.docker([
        "inspect",
        "-f",
        "{{.State.Status}} {{.HostConfig.RestartPolicy.Name}}",
        "mydiary-db-1",
      ])).stdout.trim();
    const read = async (path: string) =>
      (await h1.exec(["curl", "-sfm2", `http://${h1.address}:8341/${path}`])).stdout;
    let first: string | undefined;
    const hasItsData = async () => {
      await until("db answers", async () => await read("word") !== "");
      const starts = await read("named/starts");
      assert.ok(starts.startsWith(first ??= starts));
      for (const kind of ["bare", "folder", "image"]) {
        assert.equal(await read(`${kind}/starts`), starts, kind);
      }
    };
    const hold = (verb: "touch" | "rm") =>
      h1.docker(["run", "--rm", "-v", "mydiary_rows:/d", "busybox:latest", verb, "/d/hold"]);
    const signalled = async (signal: Deno.Signal) => {
      // The database is not healthy meanwhile, so the command cannot end before the signal.
      await hold("touch");
      const child = new Deno.Command(BINARY, {
        args: ["up", "--yes"],
        cwd,
        env: h1.env(),
        stdout: "piped",
        stderr: "piped",
      }).spawn();
      const output = child.output();
      await until(
        "a task runs",
        async () => (await lab.containers("mydiary_db")).length > 0,
        60_000,
      );
      child.kill(signal);
      const { stderr } = await output;
      await hold("rm");
      return new TextDecoder().decode(stderr);
    };
    for (const host of lab.lab.hosts) {
      await host.docker(["create", "--name", "base", "busybox:latest", "true"]);
      await host.docker(["commit", "-c", "VOLUME /d/image", "base", "keeper:1"]);
    }
    await lab.host("h2").docker([
      "run",
      "--rm",
      "-v",
      "mydiary_rows:/d",
      "busybox:latest",
      "touch",
      "/d/other",
    ]);
    await compose("up", "-d");
    await hasItsData();

    await t.step("a dry run shows the plan, and another folder is refused", async () => {
      assert.match(await fleet("up", "--dry-run"), /volume [0-9a-f]{64}: stays at \/d\/image/);
      await Deno.copyFile(`${cwd}/db.env`, `${root}/db.env`);
      const { stderr } = await run([
        BINARY,
        "up",
        "-p",
        "mydiary",
        "-f",
        "compose.yaml",
        "--project-directory",
        root,
      ]);
      assert.match(stderr, /not taken over .* has \//);
      assert.equal(await old(), "running always");
    });

    await t.step("the same folder under another name is refused", async () => {
      const { stderr } = await run([BINARY, "up", "-p", "twin"]);
      assert.match(stderr, /project mydiary .*\/files on h1.*"fleet up -p mydiary"/);
      assert.equal(await fleet("service", "ls", "-q"), "");
    });

    await t.step("a node starts no second writer for other clients", async () => {
      await fleet(
        ..."service create -d --name mydiary_db --no-resolve-image --constraint node.hostname==h1"
          .split(" "),
        ..."-l com.docker.stack.namespace=mydiary --mount src=mydiary_rows,dst=/d busybox:latest true"
          .split(" "),
      );
      await until(
        "the task is rejected",
        async () =>
          (await lab.tasks("mydiary_db")).some(({ Status }) =>
            /Docker Compose runs/.test(Status.Err ?? "")
          ),
      );
      await fleet("service", "rm", "mydiary_db");
    });

    await t.step("after a failed stack deploy, the old containers run again", async () => {
      const { code, stderr } = await run([BINARY, "stack", "deploy", "-d", "-y", "mydiary"], {
        CODE: "1",
      });
      assert.equal(code, 3, stderr);
      assert.equal(await old(), "running always");
      assert.equal(await fleet("service", "ls", "-q"), "");
      await hasItsData();
      await compose("exec", "-T", "db", "wget", "-qO-", "http://db/word");
    });

    await t.step("and after the loss of the terminal", async () => {
      assert.match(await signalled("SIGHUP"), /is undone[^]*interrupted/);
      assert.equal(await old(), "running always");
    });

    await t.step(
      "a killed takeover leaves nothing to start at boot, and down undoes it",
      async () => {
        await signalled("SIGKILL");
        assert.equal(await old(), "exited no");
        await fleet("down");
        assert.equal(await old(), "running always");
      },
    );

    await t.step("up finishes a killed takeover, and ends with the address", async () => {
      await signalled("SIGKILL");
      const said = await fleet("up", "--yes");
      assert.ok(said.endsWith(`db  http://${h1.address}:8341\n`), said);
      assert.match(said, /type "fleet compose" in its place/);
      assert.equal(await old(), "running no", "the task's container has the name");
      await assert.rejects(compose("up", "-d"));
      await hasItsData();
      assert.equal(await read("word"), "two words\n");
    });

    await t.step("the stack remembers its rules and its volumes", async () => {
      const same = "service mydiary_db: no change\nservice mydiary_once: no change\n";
      assert.equal(await fleet("stack", "diff", "mydiary"), same);
      await Deno.writeTextFile(`${root}/export.yaml`, await fleet("stack", "export", "mydiary"));
      assert.equal(await fleet("stack", "diff", "-c", `${root}/export.yaml`, "mydiary"), same);
      const { File } = await lab.get<{ File: string }>(
        "h1",
        "/fleet/stacks/mydiary/versions/latest",
      );
      const { Lines } = await lab.post<{ Lines: string[] }>("h1", "/fleet/stacks/mydiary/plan", {
        File,
      });
      assert.equal(`${Lines.join("\n")}\n`, same);
      // The task of db has started twice, to free its anonymous volumes of the engine's mark.
      assert.equal((await lab.tasks("mydiary_db")).length, 1);
      assert.equal((await lab.tasks("mydiary_once")).length, 1);
    });

    await t.step("down and a prune keep the data, and the next up finds it", async () => {
      await fleet("down");
      await h1.docker(["container", "prune", "-f", "--filter", "label=io.fleet.node"]);
      // Debian 12's client speaks an older API, under which a prune removes named volumes too.
      await h1.docker(["volume", "prune", "-f"], { env: { DOCKER_API_VERSION: "1.42" } });
      assert.deepEqual(await lab.containers("mydiary_db"), []);
      await fleet("up", "--yes");
      await hasItsData();
      assert.doesNotMatch(await fleet("exec", "mydiary_db", "ls", "/d/named"), /second|other/);
      await fleet("down");
    });

    await t.step(
      "stack deploy takes a stopped project over, and leaves no constraint",
      async () => {
        await compose("-p", "resting", "up", "-d", "db");
        await until("db answers", async () => await read("word") !== "");
        await compose("-p", "resting", "stop");
        await fleet("stack", "deploy", "--yes", "resting");
        assert.doesNotMatch(
          await fleet("service", "inspect", "-f", "{{json .Spec}}", "resting_db"),
          /node\.id/,
        );
        assert.match(await read("image/starts"), /^(\w+\n){3}$/);
        assert.equal((await lab.tasks("resting_db")).length, 2);
        await fleet("down", "-p", "resting");
      },
    );

    await t.step("a new project's anonymous volumes outlive its tasks", async () => {
      await fleet("up", "-p", "fresh", "db");
      await Deno.writeTextFile(`${cwd}/db.env`, "WORD=changed\n");
      await fleet("up", "-p", "fresh", "db");
      await until("db answers", async () => await read("word") === "changed\n");
      for (const kind of ["bare", "image"]) {
        assert.match(await read(`${kind}/starts`), /^\w+\n\w+\n$/);
      }
    });

    await t.step("a local build of the same tag is deployed", async () => {
      await h1.docker(["commit", "-c", "VOLUME /d/image", "-c", "ENV V=2", "base", "keeper:1"]);
      await fleet("up", "-p", "fresh", "db");
      assert.equal(await fleet("exec", "fresh_db", "sh", "-c", "echo $V"), "2\n");
      assert.match(await fleet("up", "-p", "fresh", "db"), / fresh(_db)? is unchanged/);
    });

    await t.step("a rollback after down has the old variables and today's data", async () => {
      await fleet("down", "-p", "fresh");
      await fleet("stack", "rollback", "-y", "-d", "--to", "1", "fresh");
      await until("db answers", async () => await read("word") === "two words\n");
      for (const kind of ["bare", "image"]) {
        assert.match(await read(`${kind}/starts`), /^(\w+\n){4}$/);
      }
    });

    await t.step("after down, up refuses to start without its data", async () => {
      assert.match(await fleet("down", "-p", "fresh"), /volume fresh_rows on h1\n[^]*fleet eject/);
      await Deno.rename(`${cwd}/files`, `${cwd}/away`);
      await until(
        "the volume is pruned",
        async () => (await h1.docker(["volume", "rm", "fresh_rows"])).code === 0,
      );
      const { stderr } = await run([BINARY, "up", "--yes", "-p", "fresh", "db"]);
      assert.match(stderr, /files of fresh_db on h1 is missing/);
      assert.match(stderr, /--start-empty fresh_rows/);
      await assert.rejects(Deno.stat(`${cwd}/files`));
    });

    await t.step("down --volumes and --start-empty are consent", async () => {
      assert.match(await fleet("down", "-v", "-p", "fresh"), /Removing volume fresh_db\.d\.image/);
      assert.doesNotMatch((await h1.docker(["volume", "ls", "-q"])).stdout, /fresh_/);
      await fleet("up", "--yes", "-p", "fresh", "--start-empty", "./files", "db");
      await until("db answers", async () => await read("word") !== "");
      for (const kind of ["named", "bare", "folder", "image"]) {
        assert.match(await read(`${kind}/starts`), /^\w+\n$/);
      }
    });
  });
});
