/** The names and ports that stacks share, with the engine's own resolver and real kernels. */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { issue, makeCa } from "@/src/adapters/rpc/test_support.ts";
import { until } from "../../support/until.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

/** A service on h1 that answers with `text`. */
const server = (text: string, more: object = {}) => ({
  image: "busybox",
  command: ["sh", "-c", `echo ${text} >/tmp/index.html; exec httpd -f -h /tmp`],
  stop_signal: "SIGKILL",
  deploy: { placement: { constraints: ["node.hostname==h1"] } },
  ...more,
});
/** Its name sorts before those of the stacks' own networks. */
const PROXY = "a-proxy";

Deno.test("stacks keep their names and ports", async (t) => {
  await withFleetLab("shared-names", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const { folder } = h1.layout;
    const ca = await makeCa();
    const { certPem, keyPem } = await issue(ca, { cn: "dora", ou: "users", ip: h1.address });
    for (const [name, text] of Object.entries({ ca: ca.pem, cert: certPem, key: keyPem })) {
      await Deno.writeTextFile(`${folder}/${name}.pem`, text, { mode: 0o600 });
    }
    await h1.stop("agent");
    await h1.startAgent([BINARY], [
      ...["--tcp-addr", `${h1.address}:2376`, "--tlscacert", `${folder}/ca.pem`],
      ...["--tlscert", `${folder}/cert.pem`, "--tlskey", `${folder}/key.pem`],
    ]);
    await lab.form();
    await lab.fleet("h1", "user", "add", "-q", "--role", "deployer", "--stack", "shop", "dora");
    await lab.fleet("h1", "network", "create", "-d", "overlay", "--attachable", PROXY);
    /** The deployer deploys `shop`, and an administrator all other stacks. */
    const up = async (stack: string, services: object, more: object = {}) => {
      const file = `${folder}/${stack}.yaml`;
      const networks = { [PROXY]: { external: true } };
      await Deno.writeTextFile(file, JSON.stringify({ services, networks, ...more }));
      const args = ["up", "-p", stack, "-f", file, "--remove-orphans"];
      const { code, stdout, stderr } = await (stack === "shop"
        ? capture([BINARY, "-H", `tcp://${h1.address}:2376`, ...args], {
          env: { FLEET_CERT_PATH: folder },
          timeoutMs: 120_000,
        })
        : lab.try("h1", ...args));
      return `${code} ${stdout}${stderr}`;
    };
    const inside = async (service: string, ...command: string[]) => {
      const { stdout, stderr } = await lab.try("h1", "exec", service, ...command);
      return (stdout + stderr).trim();
    };
    const reached = (service: string, name: string) =>
      inside(service, "timeout", "5", "wget", "-qO-", `http://${name}`);
    const shared = (more: object) => ({ db: server("shop", { networks: [PROXY], ...more }) });
    const wiki = { web: server("web", { networks: [PROXY, "default"] }), db: server("wiki") };
    assert.match(await up("wiki", wiki), /^0 /);

    await t.step("the own stack wins over a key, an alias and a container_name", async () => {
      const other = server("other", { networks: { [PROXY]: { aliases: ["db"] } } });
      assert.match(await up("shop", { ...shared({ container_name: "db" }), other }), /^0 /);
      assert.equal(await reached("wiki_web", "shop_db"), "shop");
      for (const name of ["db", "wiki_db"]) {
        assert.equal(await reached("wiki_web", name), "wiki");
      }
    });

    await t.step("a domainname gives a program its full name, and nobody else", async () => {
      const a = server("a", { networks: [PROXY], hostname: "{{.Node.Hostname}}" });
      const named = shared({ hostname: "shop", domainname: "example.test" });
      assert.match(await up("shop", { ...named, a }), /^0 /);
      assert.equal(await inside("shop_db", "hostname", "-f"), "shop.example.test");
      assert.equal(await inside("shop_a", "hostname"), "h1");
      assert.equal(await reached("shop_db", "shop.example.test"), "shop");
      assert.notEqual(await reached("wiki_web", "shop.example.test"), "shop");
    });

    await t.step(
      "the engine answers for a host name first, which is why they are strict",
      async () => {
        const blog = { db: server("blog", { networks: [PROXY], hostname: "db" }) };
        assert.match(await up("blog", blog), /^0 [^]*host name db .* wiki_web/);
        assert.equal(await reached("wiki_web", "db"), "blog");
        await lab.fleet("h1", "service", "rm", "blog_db");
      },
    );

    await t.step("a container_name does not stand in for another node's container", async () => {
      assert.match(await up("shop", shared({ container_name: "vault" })), /^0 /);
      const exec = () =>
        lab.tryDocker("h1", ["exec", "vault", "cat", "/tmp/index.html"]);
      assert.equal((await exec()).stdout, "shop\n");
      await lab.docker("h2", "create", "--name", "vault", "busybox");
      assert.match((await exec()).stderr, /vault is a container on h2/);
    });

    await t.step("a port that changes its address takes no program's place", async () => {
      const program = "echo host >/tmp/index.html; exec httpd -f -h /tmp -p 127.0.0.1:8099";
      await lab.docker("h1", "run", "-d", "--network", "host", "busybox", "sh", "-c", program);
      const at = async (address: string, host = h1) =>
        (await host.exec(["curl", "-s", "-m", "2", "--noproxy", "*", `http://${address}:8099`]))
          .stdout;
      const publish = (port: string, more = {}) =>
        up("shop", shared({ ports: [`${port}:80`], ...more }));
      for (const address of ["127.0.0.2", "127.0.0.1"]) {
        assert.match(await publish(`${address}:2378`), /^1 [^]*cluster's images/);
      }
      assert.match(await publish("127.0.0.2:8099"), /^0 /);
      await until("the port", async () => await at("127.0.0.2") === "shop\n");
      // The engine publishes the ports of a plain container, and the mesh those of replicas.
      assert.match(await publish("127.0.0.1:8099"), /^3 [^]*8099\/tcp .* is in use by httpd/);
      assert.equal(await at("127.0.0.1"), "host\n");
      const replicas = { deploy: { ...server("").deploy, replicas: 2 } };
      assert.match(await publish("127.0.0.2:8099", replicas), /^0 /);
      await until("the port of the replicas", async () => await at("127.0.0.2") === "shop\n");
      await publish("127.0.0.1:8099", replicas);
      await until("the port on h2", async () => await at("127.0.0.1", h2) === "shop\n");
      await until("the old address is closed", async () => await at("127.0.0.2") === "");
      assert.equal(await at("127.0.0.1"), "host\n");
    });

    await t.step(
      "a restricted domain sees the client at a floating address and over IPv6",
      async () => {
        await loadProxyImage([h1, h2]);
        const floating = h1.address.replace(/\d+$/, "200");
        await lab.fleet("h1", "floating", "add", "--node", "h1", floating);
        for (const [i, host] of [h1, h2].entries()) {
          const device = `$(ip -o -4 addr show to ${host.address} | cut -d' ' -f2)`;
          await host.exec(["sh", "-c", `ip addr add 2001:db8::${i + 1}/64 dev ${device} nodad`]);
        }
        const domains = "lan.lan,http-only,allow=private six.lan,http-only,allow=2001:db8::2";
        const site = server("site", { deploy: { labels: { "fleet.domain": domains } } });
        assert.match(await up("site", { site }), /^0 /);
        const visit = async (name: string, at: string) =>
          (await h2.exec([
            "curl",
            "-sgm3",
            "--noproxy",
            "*",
            "-H",
            `Host: ${name}`,
            `http://${at}`,
          ])).stdout;
        await until("the domain", async () => await visit("lan.lan", floating) === "site\n");
        assert.equal(
          await visit("six.lan", floating),
          `Your address ${h2.address} may not open this page.`,
        );
        assert.equal(await visit("six.lan", "[2001:db8::1]"), "site\n");
        assert.equal(
          await visit("lan.lan", "[2001:db8::1]"),
          "Your address 2001:db8::2 may not open this page.",
        );
      },
    );

    await t.step("the engine's error shows no password", async () => {
      const a = {
        image: "busybox",
        environment: { DB_PASSWORD: "hunter2-x" },
        entrypoint: ["hunter2-x"],
      };
      const said = await up("oops", { a });
      assert.match(said, /exec: "\(hidden\)"/);
      assert.doesNotMatch(said + await h1.log("agent") + await h2.log("agent"), /hunter2/);
    });
  });
});
