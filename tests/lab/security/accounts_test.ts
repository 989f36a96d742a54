/**
 * Tests user accounts over TCP, with both Docker's client and fleet's. Also tests dashboard
 * sessions across several managers.
 */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { issue, makeCa } from "@/src/adapters/rpc/test_support.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { askUi, UI } from "../support/dashboard_attacks.ts";

const SHOP = `version: "3.8"
services:
  web:
    image: busybox
    command: sleep 1000
`;
const GAME = `${SHOP.replace("sleep 1000", "sh -c 'echo hello; sleep 1000'")}    init: true
    volumes: ["data:/data"]
volumes: { data: {} }
`;
const MOUNTED = `${SHOP}    volumes: ["/:/host"]\n`;

Deno.test("accounts have the same rights over TCP, on workers and on all managers", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: "accounts_lab_" });
  const ca = await makeCa();
  /**
   * Creates a folder of TLS files for DOCKER_CERT_PATH. If `name` is "nobody", the folder contains
   * only the CA's certificate and no client certificate.
   */
  const certificates = async (name: string, ip?: string) => {
    const path = `${folder}/${name}`;
    await Deno.mkdir(path);
    await Deno.writeTextFile(`${path}/ca.pem`, ca.pem);
    if (name === "nobody") return path;
    const { certPem, keyPem } = await issue(ca, { cn: name, ou: "users", ...(ip ? { ip } : {}) });
    await Deno.writeTextFile(`${path}/cert.pem`, certPem);
    await Deno.writeTextFile(`${path}/key.pem`, keyPem, { mode: 0o600 });
    return path;
  };
  const paths: Record<string, string> = {};
  for (const name of ["vic", "dora", "tom", "ops", "nobody"]) {
    paths[name] = await certificates(name);
  }
  await Deno.writeTextFile(`${folder}/shop.yaml`, SHOP);
  await Deno.writeTextFile(`${folder}/mounted.yaml`, MOUNTED);
  try {
    await withFleetLab("accounts", 3, async (lab) => {
      for (const host of lab.lab.hosts) {
        const own = await certificates(host.name, host.address);
        await host.stop("agent");
        await host.startAgent([BINARY], [
          ...["--tcp-addr", `${host.address}:2376`, "--tlscacert", `${own}/ca.pem`],
          ...["--tlscert", `${own}/cert.pem`, "--tlskey", `${own}/key.pem`],
          ...["--ui-addr", "127.0.0.1:2380"],
        ]);
      }
      await lab.form({ managers: 2 });
      const docker = async (user: string, on: string, args: string[], config?: string) => {
        const { code, stdout, stderr } = await capture(
          ["docker", "--tlsverify", "-H", `tcp://${lab.host(on).address}:2376`, ...args],
          {
            env: {
              DOCKER_CERT_PATH: paths[user]!,
              ...(config === undefined ? {} : { DOCKER_CONFIG: config }),
            },
            timeoutMs: 120_000,
          },
        );
        return `${code} ${stdout}${stderr}`;
      };
      await lab.fleet("h1", "user", "add", "-q", "vic");
      await lab.fleet("h1", "user", "add", "-q", "--role", "deployer", "--stack", "shop", "dora");

      await t.step("a viewer can read with the stock client, and change nothing", async () => {
        await lab.fleet(
          "h1",
          "service",
          "create",
          "-q",
          "--name",
          "s1",
          "busybox",
          "sleep",
          "1000",
        );
        assert.match(await docker("vic", "h1", ["service", "ls"]), /^0 [^]*s1/);
        for (
          const args of [
            ["service", "rm", "s1"],
            ["service", "scale", "s1=2"],
            ["run", "--rm", "-v", "/:/host", "busybox", "true"],
            ["exec", "x", "true"],
            ["cp", "x:/a", "."],
            ["swarm", "join-token", "manager"],
          ]
        ) {
          const said = await docker("vic", "h1", args);
          assert.match(said, /^[1-9]\d* [^]*vic is a viewer and may not/, args.join(" "));
        }
      });

      await t.step(
        "a deployer can deploy their own stack, but not mount the host's files",
        async () => {
          const deploy = (file: string, stack: string) =>
            docker("dora", "h1", ["stack", "deploy", "-c", `${folder}/${file}`, stack]);
          assert.match(await deploy("shop.yaml", "shop"), /^0 /);
          assert.match(await deploy("shop.yaml", "blog"), /may only change the stacks shop/);
          assert.match(
            await deploy("mounted.yaml", "shop"),
            /the host's \/, which amounts to root/,
          );
          assert.match(await docker("dora", "h1", ["service", "scale", "-d", "shop_web=2"]), /^0 /);
        },
      );

      await t.step(
        "a certificate without an account has no rights, until it gets one",
        async () => {
          for (const host of ["h1", "h3"]) {
            assert.match(await docker("ops", host, ["ps"]), /^1 [^]*"ops" has no account/);
          }
          await lab.fleet("h1", "user", "add", "-q", "--role", "administrator", "ops");
          await until(
            "the worker knows it",
            async () => /^0 /.test(await docker("ops", "h3", ["ps"])),
          );
          for (const host of ["h1", "h3"]) {
            assert.match(
              await docker("ops", host, ["run", "--rm", "busybox", "echo", "hi"]),
              /^0 hi/,
            );
          }
        },
      );

      await t.step("fleet's own commands have the same rights", async () => {
        const fleetWith = async (env: Record<string, string>, ...args: string[]) => {
          const address = `tcp://${lab.host("h1").address}:2376`;
          const { code, stdout, stderr } = await capture([BINARY, "-H", address, ...args], {
            env,
            timeoutMs: 120_000,
          });
          return `${code} ${stdout}${stderr}`;
        };
        const fleet = (user: string, ...args: string[]) =>
          fleetWith({ FLEET_CERT_PATH: paths[user]! }, ...args);
        const failures: string[] = [];
        for (
          const args of [
            ...[["ps"], ["info"], ["stack", "ls"], ["node", "ls"], ["service", "ps", "s1"]],
            ...[["service", "inspect", "s1"], ["service", "logs", "s1"], [
              "events",
              "--until",
              "0s",
            ], [
              "audit",
            ]],
            ...[["image", "ls"], ["volume", "ls"], ["network", "ls"], ["secret", "ls"], ["doctor"]],
          ]
        ) {
          const said = await fleet("vic", ...args);
          if (!said.startsWith("0 ")) failures.push(`${args.join(" ")}: ${said}`);
        }
        assert.deepEqual(failures, []);
        const deploy = ["stack", "deploy", "-c", `${folder}/shop.yaml`];
        assert.match(await fleet("dora", ...deploy, "shop"), /^0 /);
        assert.match(await fleet("dora", ...deploy, "blog"), /dora sees only shop/);
        assert.match(await fleet("dora", "restart", "shop_web"), /^0 /);
        assert.match(await fleet("dora", "restart", "s1"), /^1 .*s1/);
        assert.match(await fleet("dora", "node", "drain", "h1"), /dora is a deployer and may not/);
        const up = async (mount: string) => {
          const more = `  site: {image: busybox, command: sleep 1000, volumes: ["${mount}"]}\n`;
          await Deno.writeTextFile(`${folder}/up.yaml`, `services:\n${more}`);
          return await fleet("dora", "up", "-p", "shop", "-f", `${folder}/up.yaml`);
        };
        assert.match(await up("./shop.yaml:/file:ro"), /^0 /);
        assert.equal(await lab.fleet("h1", "exec", "shop_site", "cat", "/file"), SHOP);
        for (const mount of ["./data:/data", "/var/run/docker.sock:/socket:ro"]) {
          assert.match(await up(mount), /^1 [^]*amounts to root/);
        }
        await lab.fleet("h1", "service", "rm", "shop_site");
        const FLEET_TOKEN = (await lab.fleet("h1", "user", "token", "create", "dora")).trim();
        const env = { FLEET_CERT_PATH: paths["nobody"]!, FLEET_TOKEN };
        assert.match(await fleetWith(env, "restart", "shop_web"), /^0 /);
        assert.match(await fleetWith(env, "restart", "s1"), /^1 .*s1/);
      });

      await t.step("a limited account works with its app, and sees no other", async () => {
        const rights = ["--role", "deployer", "--stack", "game"];
        await lab.fleet("h1", "user", "add", "-q", ...rights, "tom");
        await Deno.writeTextFile(`${folder}/game.yaml`, GAME);
        const fleet = async (args: string[]) => {
          const address = `tcp://${lab.host("h1").address}:2376`;
          const env = { FLEET_CERT_PATH: paths["tom"]! };
          const said = await capture([BINARY, "-H", address, ...args], { env, timeoutMs: 120_000 });
          return `${said.code} ${said.stdout}${said.stderr}`;
        };
        const events = "events --since 1h --until 0s";
        const commands = [
          `fleet up -p game -f ${folder}/game.yaml`,
          ...["status", "doctor", "logs game", "restart game_web", "history", "volume ls", "audit"]
            .map((words) => `fleet ${words}`),
          "docker service logs game_web",
          `docker stack deploy -c ${folder}/game.yaml game`,
          ...["info", "stack ls", "stack ps game", "network ls", "service ps game_web", events]
            .map((words) => `docker ${words}`),
          "docker stack rm game",
        ];
        for (const command of commands) {
          const [program, ...args] = command.split(" ");
          const said = await (program === "fleet" ? fleet(args) : docker("tom", "h1", args));
          assert.match(said, /^0 /, command);
          assert.doesNotMatch(said, /shop|\bs1\b/, command);
        }
        assert.match(
          await docker("tom", "h1", ["service", "logs", "s1"]),
          /no such task or service/,
        );
        for (const words of [events, "network ls"]) {
          assert.doesNotMatch(await docker("tom", "h3", words.split(" ")), /shop|\bs1\b|bridge/);
        }
      });

      await t.step("a node refuses a deployer an administrator's bound volume", async () => {
        const bound = ["-o", "type=none", "-o", "o=bind", "-o", `device=${folder}`, "shop_bound"];
        assert.match(await docker("ops", "h3", ["volume", "create", ...bound]), /^0 /);
        const create = [
          ...["service", "create", "-d", "--no-resolve-image", "--name", "shop_bound"],
          ...["--label", "com.docker.stack.namespace=shop", "--constraint", "node.role==worker"],
          ...["--mount", "src=shop_bound,dst=/x", "--restart-delay", "1s"],
        ];
        assert.match(await docker("dora", "h1", [...create, "busybox", "sleep", "1000"]), /^0 /);
        const shows = (text: RegExp) => async () =>
          text.test(await docker("ops", "h1", ["service", "ps", "--no-trunc", "shop_bound"]));
        await until("the task is rejected", shows(/has a driver or options/));
        const allow = ["--label-rm", "io.fleet.plain-volumes", "shop_bound"];
        await lab.fleet("h1", "service", "update", "-d", ...allow);
        await until("the task runs", shows(/Running +Running/));
        await lab.fleet("h1", "service", "rm", "shop_bound");
      });

      await t.step("a worker asks the managers for accounts", async () => {
        const run = ["run", "--rm", "busybox", "echo", "hi"];
        assert.match(await docker("vic", "h3", run), /vic is a viewer and may not/);
      });

      await t.step("a token needs no certificate, and ends when it is removed", async () => {
        assert.match(await docker("nobody", "h1", ["service", "ls"]), /certificate is necessary/);
        const token = (await lab.fleet("h2", "user", "token", "create", "--name", "ci", "dora"))
          .trim();
        await Deno.mkdir(`${folder}/config`);
        await Deno.writeTextFile(
          `${folder}/config/config.json`,
          JSON.stringify({ HttpHeaders: { Authorization: `Bearer ${token}` } }),
        );
        const rm = ["service", "rm", "shop_web"];
        assert.match(
          await docker("nobody", "h1", ["service", "ls"], `${folder}/config`),
          /shop_web/,
        );
        // Docker's client of 20.10 has its own words for a 404.
        assert.match(
          await docker("nobody", "h1", ["service", "rm", "s1"], `${folder}/config`),
          /^1 .*(s1 not found|No such service: s1)/,
        );
        assert.match(await docker("nobody", "h1", rm, `${folder}/config`), /^0 /);
        await lab.fleet("h1", "user", "token", "rm", "dora", "ci");
        const late = await docker("ops", "h1", ["service", "ls"], `${folder}/config`);
        assert.match(late, /this token is unknown or has expired/);
      });

      await t.step("the audit log names the person", async () => {
        const log = await lab.fleet("h1", "audit", "--format", "{{.Actor}} {{.Action}}");
        assert.match(log, /^dora \(certificate\) service\.create$/m);
        assert.match(log, /^dora \(token ci\) service\.remove$/m);
      });

      await t.step("the compiled executable can use a provider of single sign-on", async () => {
        // No provider listens at this address, so the login fails. The error message comes from the
        // single sign-on code, which proves that the executable includes that code.
        const issuer = "http://127.0.0.1:2399";
        await lab.fleet("h1", "user", "sign-on", "set", "--client-id", "fleet", issuer);
        const answer = await askUi(lab.host("h1"), "/log-in/sign-on", { origin: UI }, "");
        assert.match(answer.body, /127\.0\.0\.1 does not answer as an OpenID Connect provider/);
        await lab.fleet("h1", "user", "sign-on", "rm");
      });

      await t.step("a session continues on another manager, and ends on both", async () => {
        await Deno.writeTextFile(`${folder}/password`, "four random words\n");
        await lab.fleet("h1", "user", "password", "--password-file", `${folder}/password`, "vic");
        const [h1, h2] = [lab.host("h1"), lab.host("h2")];
        const open = async (host: typeof h1, proof: unknown) => {
          const answer = await askUi(host, "/session", { origin: UI }, JSON.stringify(proof));
          assert.equal(answer.status, 200, answer.body);
          const { csrf } = JSON.parse(answer.body) as { csrf: string };
          return { cookie: answer.cookie, "x-fleet-csrf": csrf };
        };
        const here = await open(h1, { name: "vic", password: "four random words" });
        let link = "";
        await until("h2 gives a link", async () => {
          const [found] = JSON.parse((await askUi(h1, "/live/elsewhere", here)).body);
          link = found?.url.split("#link=")[1] ?? "";
          return link !== "";
        });
        const there = await open(h2, { link });
        const status = async (host: typeof h1, headers: Record<string, string>) =>
          (await askUi(host, "/live/snapshot", headers)).status;
        assert.deepEqual([await status(h1, here), await status(h2, there)], [200, 200]);
        assert.match(await lab.fleet("h2", "user", "session", "ls", "vic"), /vic/);
        await lab.fleet("h2", "user", "session", "end", "vic");
        assert.deepEqual([await status(h1, here), await status(h2, there)], [401, 401]);
      });
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
