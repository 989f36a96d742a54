/** `fleet compose run` from the manager, with the data on the second host. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";

const FILE = `x-base: &base {image: "busybox:latest", stop_grace_period: 1s, command: sleep 9999}
services:
  db:
    <<: *base
    command: [sh, -c, "echo rows >/var/lib/mysql/index.html; exec httpd -f -h /var/lib/mysql"]
    volumes: ["rows:/var/lib/mysql"]
    healthcheck: {test: "wget -qO- localhost", interval: 1s}
    deploy: {placement: {constraints: [node.hostname==h2]}}
  web:
    <<: *base
    restart: always
    depends_on: {db: {condition: service_healthy}}
    environment: {A: file}
    ports: ["8080:80"]
    secrets: [key]
    volumes: ["rows:/rows:ro", "files:/files", "./motd:/motd:ro"]
  beside: {<<: *base, network_mode: "service:db", profiles: [tools]}
  migrate: {<<: *base, command: ls /steps, profiles: [tools], volumes: ["./steps:/steps"]}
  broken: {<<: *base, command: "false", profiles: [faults]}
  late: {<<: *base, profiles: [faults], depends_on: {broken: {condition: service_completed_successfully}}}
  built: {build: ., profiles: [tools], volumes: ["./out:/out"]}
volumes: {rows: , files: }
secrets: {key: {file: ./key}}`;

Deno.test("one-off containers", async (t) => {
  await withFleetLab("one-off", 2, async (lab) => {
    const attempt = (line: string) =>
      lab.host("h1").exec(["sh", "-c", `cd /srv/shop; ${line}`], { timeoutMs: 120_000 });
    const sh = async (line: string) => {
      const { code, stdout, stderr } = await attempt(line);
      assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
      return stdout;
    };
    const [RUN, UP] = ["fleet compose run --rm", "fleet up --profile tools"];
    const oneOffs = async () => {
      const lists = ["h1", "h2"].map((host) => lab.docker(host, "ps", "-aqf", "name=-run-"));
      return (await Promise.all(lists)).join("").trim();
    };
    const none = (timeoutMs = 20_000) =>
      until("no one-off container", async () => await oneOffs() === "", timeoutMs);
    const inBackground = async (line: string) => {
      await sh(`: >log; ${RUN} web sh -c '${line}' >log 2>&1 </dev/zero & echo $! >pid`);
      await until("its first output", async () => (await sh("cat log")).includes("began"));
    };
    for (const host of ["h1", "h2"]) {
      await lab.host(host).exec(["sh", "-c", "mount -t tmpfs own /srv; mkdir /srv/shop"]);
    }
    await lab.form({ managers: 1 });
    await sh(`cat >compose.yaml <<'END'\n${FILE}\nEND
      echo secret >key; echo one >motd; printf 'FROM busybox:latest\\nENV V=1\\n' >Dockerfile`);

    await t.step("before the first up, it has the dependencies, files and variables", async () => {
      const line = "wget -qO- db; cat /rows/index.html /run/secrets/key /motd; echo $A $B";
      const said = await sh(`${RUN} -e B=flag web sh -c '${line}; echo made >/files/x'`);
      assert.equal(said, "rows\nrows\nsecret\none\nfile flag\n");
      await sh("fleet up -d");
      const { host, id } = (await lab.containers("shop_web"))[0]!;
      assert.equal(await lab.docker(host, "exec", id, "cat", "/files/x"), "made\n");
    });

    await t.step("pipes pass every byte and their end, and the exit code comes back", async () => {
      await sh(`head -c 20000000 /dev/urandom >big; ${RUN} -T web cat <big | cmp - big`);
      const { code, stdout, stderr } = await attempt(`${RUN} web sh -c 'echo bad >&2; exit 7'`);
      assert.deepEqual({ code, stdout, stderr }, { code: 7, stdout: "", stderr: "bad\n" });
      const missing = await attempt(`${RUN} web no-such-program`);
      assert.match(`${missing.code} ${missing.stderr}`, /^1 .*no-such-program.*not found/s);
      await none();
    });

    await t.step("a terminal has its size and its keys", async () => {
      // Engine 20.10 takes the size only after the start.
      const keys = "for i in $(seq 99); do stty size | grep 91 && exit 5; sleep 0.1; done; exit";
      const inner = `stty rows 31 cols 91; ${RUN} web sh`;
      const { code, stdout } = await attempt(
        `echo '${keys}' | script -qec '${inner}' /dev/null`,
      );
      assert.match(`${code} ${stdout}`, /^5 .*31 91/s);
    });

    await t.step("it joins another service's network, and is no second database", async () => {
      await sh("fleet up -d beside");
      assert.equal(await sh(`${RUN} beside wget -qO- 127.0.0.1`), "rows\n");
      const { code, stderr } = await attempt(`${RUN} db`);
      assert.match(`${code} ${stderr}`, /^1 .*shop_db runs the same database/s);
    });

    await t.step("its image is built when it is missing, or with --build", async () => {
      const version = (flags = "") => sh(`${RUN} ${flags} built sh -c 'echo $V | tee /out/v'`);
      assert.equal(await version(), "1\n");
      await sh("sed -i s/V=1/V=2/ Dockerfile");
      assert.deepEqual([await version(), await version("--build")], ["1\n", "2\n"]);
      assert.equal(await sh("cat out/v"), "2\n");
    });

    await t.step("up repeats a one-shot for a new file, and restart brings an edit", async () => {
      await sh("mkdir steps; touch steps/1; sed -i '/^  built:/d' compose.yaml");
      for (const line of ["fleet up migrate", "fleet up migrate", `touch steps/2; ${UP}`, UP]) {
        await sh(line);
        await until(
          "the end of migrate",
          async () =>
            (await lab.tasks("shop_migrate")).every(({ Status }) => Status.State === "complete"),
        );
      }
      assert.equal(await sh("fleet service logs --raw shop_migrate | sort"), "1\n1\n1\n2\n");
      await sh("echo two >motd; fleet restart -q shop_web");
      const { host, id } = (await lab.containers("shop_web"))[0]!;
      assert.equal(await lab.docker(host, "exec", id, "cat", "/motd"), "two\n");
    });

    await t.step("a detached one publishes its port, and keeps its log", async () => {
      const serve = "sh -c 'echo began; exec httpd -f -h /rows'";
      const name = (await sh(`fleet compose run -d -p 8081:80 web ${serve}`)).trim();
      const page = () => attempt("curl -sm 2 127.0.0.1:8081");
      await until("its port", async () => (await page()).stdout === "rows\n", 20_000);
      assert.match(await sh(`fleet service logs ${name}`), /began/);
      await sh(`fleet service rm ${name}`);
      await none();
    });

    await t.step("a stopped dependency starts, and a failed one ends the wait", async () => {
      await sh("fleet stop shop_db");
      assert.equal(await sh(`${RUN} web wget -qO- db`), "rows\n");
      const { code, stderr } = await attempt(`${RUN} late true`);
      assert.match(`${code} ${stderr}`, /^1 .*shop_broken/s);
      await none();
    });

    await t.step("Ctrl-C stops the program gently, and a closed pipe stops it too", async () => {
      const line = `trap "echo bye; exit" TERM; echo began; sleep 9999 & wait`;
      const said = await sh(`: >log; ${RUN} web sh -c '${line}' >log </dev/null &
        timeout 60 sh -c 'until grep -q began log; do sleep 0.1; done'
        kill $!; wait $!; echo $?; cat log`);
      assert.equal(said, "130\nbegan\nbye\n");
      assert.equal(await sh(`${RUN} web yes | head -1`), "y\n");
      await none();
    });

    await t.step("it goes when its client is killed", async () => {
      await inBackground("echo began; exec sleep 9999");
      await sh("kill -KILL $(cat pid)");
      await none();
    });

    await t.step("the loss of its node's agent is no success", async () => {
      await inBackground("echo began; exec sleep 9999");
      await lab.host("h2").stop("agent", "SIGKILL");
      await lab.host("h2").startAgent();
      await until("the client's end", async () => /-run-\w+: /.test(await sh("cat log")));
      await none();
    });

    await t.step("it goes when its manager dies, and the client says so", async () => {
      await inBackground("echo began; exec sleep 9999");
      await lab.host("h1").stop("agent", "SIGKILL");
      await until("the client's end", async () => /ended before/.test(await sh("cat log")));
      await lab.host("h1").startAgent();
      await none(90_000);
    });
  });
});
