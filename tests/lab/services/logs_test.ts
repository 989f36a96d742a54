import assert from "node:assert/strict";
import { BINARY } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

const TALK = "i=0; while [ $i -lt 20 ]; do i=$((i+1)); echo line $i; echo wrong $i >&2; done; " +
  "while true; do sleep 1; echo tick; done";

Deno.test("one manager shows the logs of tasks on all nodes", async (t) => {
  await withSharedCluster({ hosts: 3, managers: 2 }, async (lab) => {
    const create = ["service", "create", "--detach", "--no-resolve-image"];
    await lab.docker(
      "h1",
      ...create,
      "--name",
      "talk",
      "--mode",
      "global",
      "busybox:latest",
      "sh",
      "-c",
      TALK,
    );
    await lab.converged("talk", 3);

    await t.step(
      "the stock client shows all tasks' lines with their origin",
      async () => {
        await until(
          "all have spoken",
          async () => {
            const { stdout, stderr } = await lab.tryDocker("h1", ["service", "logs", "talk"]);
            return stdout.match(/line 20$/gm)?.length === 3 &&
              stderr.match(/wrong 20$/gm)?.length === 3;
          },
        );
        const { stdout, stderr } = await lab.tryDocker("h1", ["service", "logs", "talk"]);
        for (const host of ["h1", "h2", "h3"]) {
          assert.match(
            stdout,
            new RegExp(
              `talk\\.0\\.\\w+@${host}\\s+\\| line 1\\n|talk\\..*@${host}\\s+\\| line 1\\n`,
            ),
          );
          assert.match(stderr, new RegExp(`@${host}\\s+\\| wrong 20\\n`));
        }
        const times = (await lab.docker("h1", "service", "logs", "-t", "talk")).trim().split("\n")
          .map((line) => line.split(" ")[0]!);
        assert.deepEqual(times, times.toSorted(), "by time, over all nodes");
      },
    );

    await t.step(
      "--tail counts the lines of each task, on every manager",
      async () => {
        const tail = async (
          host: string,
        ) => (await lab.tryDocker(host, ["service", "logs", "--tail", "4", "--raw", "talk"]));
        for (const host of ["h1", "h2"]) {
          const { stdout, stderr } = await tail(host);
          assert.equal((stdout + stderr).trim().split("\n").length, 3 * 4, stdout + stderr);
        }
        const own = await lab.try("h2", "service", "logs", "--tail", "3", "talk");
        assert.match(own.stdout + own.stderr, /talk/);
      },
    );

    await t.step("the log of one task is found by its id", async () => {
      const [task] = await lab.running("talk");
      const said = await lab.docker("h1", "service", "logs", "--raw", task!.ID);
      assert.equal(said.split("\n").filter((line) => line === "line 1").length, 1);
    });

    await t.step("a followed log continues with the task that replaces a killed one", async () => {
      const follow = new Deno.Command(BINARY, {
        args: ["service", "logs", "--follow", "--tail", "1", "talk"],
        env: lab.host("h1").env(),
        stdin: "null",
        stdout: "piped",
        stderr: "null",
      }).spawn();
      const reader = follow.stdout.pipeThrough(new TextDecoderStream()).getReader();
      let seen = "";
      const upTo = async (what: RegExp) => {
        while (!what.test(seen)) {
          const { value, done } = await reader.read();
          assert(!done, `the stream ended before ${what}: ${seen}`);
          seen += value;
        }
      };
      await upTo(/tick/);
      const victim = (await lab.containers("talk")).find(({ host }) => host === "h3")!;
      await lab.host("h3").docker(["kill", victim.id]);
      seen = "";
      // A task that starts later is shown from its first log line, even though `--tail` is 1.
      await upTo(/@h3.*line 1\n/);
      follow.kill("SIGINT");
      await reader.cancel();
      await follow.status;
    });

    await t.step("many followed logs through one manager block no other connection", async () => {
      const FOLLOWERS = 150;
      const path = "/v1.41/services/talk/logs?follow=1&stdout=1&tail=1";
      const ask = new TextEncoder().encode(`GET ${path} HTTP/1.1\r\nHost: fleet\r\n\r\n`);
      const socket = lab.host("h2").layout.fleetSocket;
      let open = 0;
      const ticks: number[] = [];
      const connections = await Promise.all(Array.from({ length: FOLLOWERS }, async (_, i) => {
        const connection = await Deno.connect({ transport: "unix", path: socket });
        await connection.write(ask);
        ticks[i] = 0;
        open++;
        void (async () => {
          const buffer = new Uint8Array(16 * 1024);
          for (let n; (n = await connection.read(buffer)) !== null;) {
            ticks[i]! += new TextDecoder().decode(buffer.subarray(0, n)).split("tick").length - 1;
          }
          open--;
        })().catch(() => {});
        return connection;
      }));
      const all = (least: number) =>
        until(`${least} ticks each`, () => Math.min(...ticks) >= least, 120_000);
      await all(6);
      // All streams are now open. Check that they keep delivering: take the highest line count of
      // any client so far, and wait until every client has received six more than that.
      const sofar = Math.max(...ticks);
      await all(sofar + 6);
      assert.equal(open, FOLLOWERS);
      for (const connection of connections) connection.close();
      for (const host of ["h1", "h2", "h3"]) {
        assert.doesNotMatch(await lab.host(host).log("agent"), /too many connections/);
      }
    });

    await t.step("docker logs reads a container of another node like a local one", async () => {
      const there = (await lab.containers("talk")).find(({ host }) => host === "h3")!;
      const show = ["inspect", "--format", "{{.Id}} {{.State.Status}}"];
      for (const from of ["h1", "h2"]) {
        const lines = await lab.tryDocker(from, ["logs", "--tail", "3", there.id]);
        assert.match(lines.stdout + lines.stderr, /tick|line|wrong/);
        const seen = await lab.docker(from, ...show, there.id.slice(0, 12));
        assert.equal(seen.trim(), `${there.id} running`);
        assert.match(await lab.docker(from, "top", there.id), /sleep|sh/);
        assert.match(await lab.docker(from, "stats", "--no-stream", there.id), /%/);
      }
      const told = await lab.fleet("h1", "diagnose", "--lines", "5", "talk");
      assert.match(told, /Reasons\n {2}task: non-zero exit \(137\)/);
      assert.match(told, /Last lines\n( {2}.*\n){5}$/);
      const gone = await lab.tryDocker("h1", ["logs", "f".repeat(64)]);
      assert.match(gone.stderr, /No such container/);
    });

    await t.step(
      "a silent node is named at the end, and delays no other log",
      async () => {
        await lab.host("h3").link("down");
        const started = performance.now();
        const { stdout, stderr } = await lab.tryDocker("h1", [
          "service",
          "logs",
          "--tail",
          "2",
          "talk",
        ]);
        // fleet stops waiting for the log of a silent node after 5 s. The limit here is much
        // higher, to allow for a busy machine.
        assert((performance.now() - started) / 1000 < 40);
        assert.match(stdout + stderr, /tick|line/);
        assert.match(stderr, /incomplete log stream.*h3/s);
        await lab.host("h3").link("up");
      },
    );

    await t.step(
      "a terminal service's log has the lines of all tasks, and ends with them",
      async () => {
        const say = "echo hello of $(hostname); while true; do sleep 1; done";
        await lab.docker(
          "h1",
          ...[...create, "--name", "term", "--tty", "--mode", "global", "--hostname"],
          "{{.Node.Hostname}}",
          ...["--stop-grace-period", "1s", "busybox:latest", "sh", "-c", say],
        );
        await lab.converged("term", 3);
        const hello = [1, 2, 3].map((n) => `hello of h${n}\r`);
        await until("all have spoken", async () => {
          const { stdout } = await lab.tryDocker("h1", ["service", "logs", "--raw", "term"]);
          return stdout.trim().split("\n").map((line) => line.trim() + "\r").toSorted().join() ===
            hello.join();
        });
        const own = await lab.fleet("h2", "service", "logs", "--raw", "term");
        assert.deepEqual(
          own.trimEnd().split("\n").map((line) => line.trim() + "\r").toSorted(),
          hello,
        );
        const follow = new Deno.Command("docker", {
          args: ["service", "logs", "--follow", "--raw", "term"],
          env: lab.host("h1").env(),
          stdin: "null",
          stdout: "piped",
          stderr: "piped",
        }).spawn();
        const told = new Response(follow.stderr).text();
        const reader = follow.stdout.pipeThrough(new TextDecoderStream()).getReader();
        let seen = (await reader.read()).value ?? "";
        await lab.docker("h1", "service", "rm", "term");
        for (;;) {
          const { value, done } = await reader.read();
          if (done) break;
          seen += value;
        }
        assert.deepEqual({ ...await follow.status, told: await told }, {
          success: true,
          code: 0,
          signal: null,
          told: "",
        });
        assert.equal(seen.match(/hello of h\d\r\n/g)?.length, 3, seen);
      },
    );

    await t.step("invalid requests are refused in Docker's words", async () => {
      const { code, stderr } = await lab.tryDocker("h1", ["service", "logs", "nope"]);
      assert.notEqual(code, 0);
      assert.match(stderr, /no such task or service: nope/);
    });

    await t.step(
      "a followed container log ends with an error when its host goes down",
      async () => {
        const there = (await lab.containers("talk")).find(({ host }) => host === "h3")!;
        const follow = new Deno.Command("docker", {
          args: ["logs", "--follow", there.id],
          env: lab.host("h1").env(),
          stdin: "null",
          stdout: "piped",
          stderr: "piped",
        }).spawn();
        const reader = follow.stdout.getReader();
        assert(!(await reader.read()).done);
        const told = new Response(follow.stderr).text();
        await lab.host("h3").crash();
        while (!(await reader.read()).done);
        const { code } = await follow.status;
        assert.match(await told, /error from daemon in stream: Error grabbing logs: .+/);
        assert.notEqual(code, 0);
      },
    );
  });
});
