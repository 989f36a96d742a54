/**
 * Tests HTTPS access to services by domain name. Uses the real proxy and an ACME server that runs
 * in the lab.
 */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { until } from "../../support/until.ts";
import { httpsLoad } from "../support/https_load.ts";
import { LabAuthority } from "../support/authority.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../support/network_image.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { checkMeshIsolation } from "../support/mesh_isolation.ts";

/** INIT, RUN and OPEN are the first three commands of docs/reference/domains.md. */
const INIT = "fleet init --advertise-addr 203.0.113.5";
const RUN =
  "fleet run -r photos --domain photos.example.com:8000 busybox:latest sh -c 'echo hello >/index.html; exec httpd -f -p 8000 -h /'";
const OPEN = "curl https://photos.example.com/";

/**
 * Serves /cgi-bin/see, which answers with the client's address, the scheme and the path that the
 * proxy passes on.
 */
const SEE =
  `mkdir -p /www/cgi-bin; printf '#!/bin/sh\\nprintf "\\\\r\\\\n$HTTP_X_FORWARDED_FOR $HTTP_X_FORWARDED_PROTO $REQUEST_URI"\\n' >/www/cgi-bin/see; ` +
  "chmod +x /www/cgi-bin/see; exec httpd -f -p 8000 -h /www";

class Browser {
  readonly #lab: FleetLab;
  readonly #roots: string;

  constructor(lab: FleetLab, roots: string) {
    this.#lab = lab;
    this.#roots = roots;
  }

  /**
   * Runs curl on the lab's last host, and sends the request to `node`. Only the certificates in the
   * file `roots` are trusted.
   */
  async open(node: string, url: string, ...more: string[]) {
    const { hostname } = new URL(url);
    const { address } = this.#lab.host(node);
    const at = [443, 80].flatMap((port) => ["--resolve", `${hostname}:${port}:${address}`]);
    const client = this.#lab.lab.hosts.at(-1)!;
    return await client.exec([
      "curl",
      "-sS",
      "-m",
      "10",
      "--cacert",
      this.#roots,
      ...at,
      ...more,
      url,
    ]);
  }

  async answers(node: string, url: string, expected: RegExp, ...more: string[]): Promise<void> {
    let last = "";
    await until(`${url} at ${node}`, async () => {
      const { stdout, stderr } = await this.open(node, url, ...more);
      last = stdout + stderr;
      return expected.test(stdout);
    }).catch((error) => {
      throw new Error(`${error.message}: ${last}`);
    });
  }
}

/** Makes the lab's hosts resolve `name` to these addresses. */
async function know(hosts: readonly LabHost[], name: string, addresses: readonly string[]) {
  const lines = addresses.map((address) => `${address} ${name}\n`).join("");
  for (const host of hosts) {
    const line =
      'sed "/ $1$/d" /etc/hosts >/tmp/hosts; printf %s "$2" >>/tmp/hosts; cat /tmp/hosts >/etc/hosts';
    await host.exec(["sh", "-c", line, "sh", name, lines]);
  }
}

Deno.test("services are reached by name, over HTTPS", async (t) => {
  await withFleetLab("names", 3, async (lab) => {
    const hosts = lab.lab.hosts;
    const addresses = hosts.map(({ address }) => address);
    await loadNetworkImage(hosts);
    await loadProxyImage(hosts);
    const roots = await Deno.makeTempFile({ suffix: ".pem" });
    const browser = new Browser(lab, roots);
    const typed = async (line: string, host = "h1") => {
      const { code, stdout, stderr } = await lab.host(host).exec(["sh", "-c", line], {
        timeoutMs: 120_000,
        env: { CURL_CA_BUNDLE: roots },
      });
      assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
      return stdout;
    };
    const domain = async (name: string, host = "h1") =>
      (await lab.fleet(host, "domain", "ls")).split("\n").find((line) => line.startsWith(name)) ??
        "";
    const authority = await LabAuthority.start(lab.host("h3"));
    try {
      await t.step("three commands lead from a new machine to an answer over HTTPS", async () => {
        await know(hosts, "photos.example.com", [addresses[0]!]);
        await authority.setAddresses("photos.example.com", [addresses[0]!]);
        await typed(INIT.replace("203.0.113.5", addresses[0]!));
        await lab.fleet(
          "h1",
          ...["domain", "set", "--email", "ann@example.com"],
          ...["--authority", authority.directory, "--authority-root", authority.root],
        );
        await typed(RUN);
        await until("a public certificate", async () => /public, /.test(await domain("photos")));
        await Deno.writeTextFile(roots, await authority.issuer());
        assert.equal(await typed(OPEN), "hello\n");
      });

      await t.step(
        "every node answers with the same certificate, even after the loss of the leader",
        async () => {
          const token = (await lab.fleet("h1", "join-token", "-q", "manager")).trim();
          for (const host of ["h2", "h3"]) {
            await lab.fleet(host, "join", "--token", token, `${addresses[0]}:2377`);
          }
          await know(hosts, "photos.example.com", addresses);
          await authority.setAddresses("photos.example.com", addresses);
          for (const host of ["h1", "h2", "h3"]) {
            await browser.answers(host, "https://photos.example.com/", /^hello$/m);
          }
          assert.equal(await authority.issued(), 1);
          await lab.fleet("h2", "domain", "retry", "photos.example.com");
          await until("the certificate is renewed", async () => await authority.issued() === 2);
          await lab.host("h1").stop("agent", "SIGKILL");
          await until(
            "another manager leads",
            async () => (await lab.try("h2", "node", "ls")).code === 0,
          );
          for (const host of ["h1", "h2", "h3"]) {
            await browser.answers(host, "https://photos.example.com/", /^hello$/m);
          }
          // If the old leader had not stored its renewal, the next one has ordered another by itself.
          const issued = await authority.issued();
          await lab.fleet("h2", "domain", "retry", "photos.example.com");
          await until("the next leader renews it", async () => await authority.issued() > issued);
          await lab.host("h1").startAgent();
        },
      );

      await t.step(
        "a name that leads elsewhere is reported, and its certificate is not ordered again and again",
        async () => {
          /** An address that no host of the lab has. */
          const nobody = addresses[0]!.replace(/\d+$/, "250");
          await know(hosts, "lost.example.com", [nobody]);
          await authority.setAddresses("lost.example.com", [nobody]);
          await lab.fleet("h2", "run", "-d", "-r", "lost", "--domain", "lost.example.com:8000", ...[
            "busybox:latest",
            "httpd",
            "-f",
            "-p",
            "8000",
          ]);
          await lab.fleet("h2", "run", "-d", "-r", "none", "--domain", "none.example.com:8000", ...[
            "busybox:latest",
            "httpd",
            "-f",
            "-p",
            "8000",
          ]);
          await until(
            "the reason",
            async () => /let it point to 10\./.test(await domain("none", "h2")),
          );
          await until(
            "the reason",
            async () =>
              (await domain("lost", "h2")).includes(`points to ${nobody}, which is not a node`),
          );
          assert.match(
            await lab.fleet("h2", "doctor", "--quiet"),
            /domain lost\.example\.com: .*not a node/,
          );
          await lab.fleet("h2", "service", "rm", "lost", "none");
        },
      );

      await t.step("a program sets DNS records for a wildcard", async () => {
        const program = `${lab.host("h1").layout.folder}/set-txt`;
        await Deno.writeTextFile(program, authority.hook(), { mode: 0o755 });
        await lab.fleet("h2", "domain", "set", "--dns-hook", program);
        await lab.fleet(
          "h2",
          ...["run", "-d", "-r", "all", "--domain", "*.all.example.com:8000"],
          ...[NETWORK_IMAGE, "sh", "-c", SEE],
        );
        await until(
          "the certificate of *.all",
          async () => /public, /.test(await domain("*.all", "h2")),
        );
        await browser.answers("h2", "https://x.all.example.com/cgi-bin/see", /https/);
        await lab.fleet("h2", "service", "rm", "all");
      });

      await t.step("private names get certificates of the cluster", async () => {
        await typed(
          String
            .raw`printf 'services: { web: { image: "busybox:latest", command: "httpd -f -p 8000", x-domains: ["shop.lan:8000"] } }\n' >shop.yaml`,
        );
        await typed("fleet stack deploy --detach -c shop.yaml shop");
        await typed(
          "docker service create --detach --name news --label fleet.domain=news.lan:8000 busybox:latest httpd -f -p 8000",
        );
        await until("both domains are listed", async () => {
          const list = await lab.fleet("h1", "domain", "ls");
          return /shop\.lan +shop_web:8000 +of the cluster/.test(list) &&
            /news\.lan +news:8000 +of the/.test(list);
        });
        await Deno.writeTextFile(roots, await lab.fleet("h1", "domain", "root"));
        await browser.answers("h2", "https://news.lan/nothing", /404/);
      });

      await t.step(
        "tasks see the client, its scheme and the path that the domain asks for",
        async () => {
          await lab.fleet(
            "h1",
            ...[
              "run",
              "-d",
              "-r",
              "see",
              "--domain",
              "see.lan/app:8000,strip,allow=everybody",
              "--domain",
              "www.see.lan,to=see.lan",
            ],
            ...["--domain", "plain.lan:8000,http-only", NETWORK_IMAGE, "sh", "-c", SEE],
          );
          const client = hosts.at(-1)!.address;
          const spoof = ["-H", "X-Forwarded-For: 1.2.3.4"];
          const seen = new RegExp(`^${client} https /cgi-bin/see`);
          await browser.answers("h1", "https://see.lan/app/cgi-bin/see", seen, ...spoof);
          await browser.answers(
            "h2",
            "http://plain.lan/cgi-bin/see",
            new RegExp(`^${client} http `),
          );
          const status = ["-o", "/dev/null", "-w", "%{http_code} %{redirect_url}"];
          await browser.answers("h1", "https://see.lan/apple", /^404/, ...status);
          await browser.answers(
            "h1",
            "http://see.lan/app/x",
            /^308 https:\/\/see\.lan\/app\/x/,
            ...status,
          );
          await browser.answers(
            "h1",
            "https://www.see.lan/y?z",
            /^308 https:\/\/see\.lan\/y\?z/,
            ...status,
          );
          const { stdout } = await browser.open(
            "h1",
            "https://see.lan/app/",
            "--http2",
            ...status.slice(0, 3),
            "%{http_version}",
          );
          assert.equal(stdout, "2");
        },
      );

      await t.step("a site can require a login, also with Traefik's labels", async () => {
        const hash = (await typed("openssl passwd -6 -salt salt secret")).trim();
        const labels = {
          "http.routers.t.rule": "Host(`t.lan`)",
          "http.routers.t.tls": "true",
          "http.routers.t.middlewares": "who,odd",
          "http.middlewares.who.basicauth.users": `ann:${hash}`,
          "http.middlewares.odd.headers.framedeny": "true",
          "http.services.t.loadbalancer.server.port": "8000",
        };
        const flags = Object.entries(labels).flatMap((
          [key, value],
        ) => ["--label", `traefik.${key}=${value}`]);
        const { stderr } = await lab.tryDocker("h1", [
          ...["service", "create", "--detach", "--name", "t", ...flags],
          ...[NETWORK_IMAGE, "sh", "-c", SEE],
        ]);
        assert.match(stderr, /middleware odd \(headers\) is ignored/);
        await browser.answers("h1", "https://t.lan/cgi-bin/see", /https/, "-u", "ann:secret");
        const { stdout } = await browser.open(
          "h1",
          "https://t.lan/cgi-bin/see",
          "-u",
          "ann:other",
          "-w",
          "%{http_code}",
        );
        assert.match(stdout, /401$/);
      });

      await t.step(
        "tasks on the ingress network do not reach each other, and nodes reach only declared ports",
        () => checkMeshIsolation(lab),
      );

      await t.step("an addition that HAProxy refuses changes nothing", async () => {
        const folder = lab.host("h1").layout.folder;
        await Deno.writeTextFile(
          `${folder}/good.cfg`,
          "frontend https\n  http-request return status 418 if { path /tea }\n",
        );
        await Deno.writeTextFile(`${folder}/bad.cfg`, "frontend https\n  http-request brew\n");
        await lab.fleet("h1", "domain", "set", "--config", `${folder}/good.cfg`);
        await browser.answers("h2", "https://news.lan/tea", /418/, "-w", "%{http_code}");
        const { code, stderr } = await lab.try(
          "h1",
          "domain",
          "set",
          "--config",
          `${folder}/bad.cfg`,
        );
        assert.equal(code, 1);
        assert.match(stderr, /the proxy refuses this addition[:;] .*brew/);
        await browser.answers("h1", "https://news.lan/tea", /418/, "-w", "%{http_code}");
      });

      await t.step("a killed proxy starts with its last good configuration", async () => {
        const folder = lab.host("h1").layout.folder;
        const lines = "frontend https\n  use_backend t.lan if { path /t }\n" +
          "  http-request return status 410 if { path /tea }\n";
        await Deno.writeTextFile(`${folder}/fragile.cfg`, lines);
        await lab.fleet("h1", "domain", "set", "--config", `${folder}/fragile.cfg`);
        const tea = (status: RegExp) =>
          browser.answers("h2", "https://news.lan/tea", status, "-w", "%{http_code}");
        await tea(/410/);
        // Without this service, the addition names a backend that does not exist.
        await lab.fleet("h1", "service", "rm", "t");
        await until("the refusal", async () => /last good/.test(await lab.host("h2").log("agent")));
        const proxy = (await lab.containers("fleet-proxy")).find(({ host }) => host === "h2")!;
        assert.equal((await lab.host("h2").docker(["rm", "-f", proxy.id])).code, 0);
        await tea(/410/);
        await lab.fleet("h1", "domain", "set", "--config", `${folder}/good.cfg`);
        await tea(/418/);
      });

      await t.step("a certificate that a user supplies is used", async () => {
        const folder = lab.host("h1").layout.folder;
        await typed(
          `openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=mine -addext subjectAltName=DNS:news.lan -keyout ${folder}/k.pem -out ${folder}/c.pem`,
        );
        const files = ["--cert", `${folder}/c.pem`, "--key", `${folder}/k.pem`];
        assert.match(
          (await lab.try("h1", "domain", "certificate", ...files, "shop.lan")).stderr,
          /is for news\.lan, not/,
        );
        await lab.fleet("h1", "domain", "certificate", ...files, "news.lan");
        await Deno.writeTextFile(roots, await Deno.readTextFile(`${folder}/c.pem`));
        for (const host of ["h1", "h3"]) {
          await browser.answers(host, "https://news.lan/nothing", /404/);
        }
        assert.match(await domain("news"), /your own, until/);
      });

      await t.step(
        "updates, a drained node and renewals end no request and no WebSocket",
        async () => {
          const result = await httpsLoad(lab, { requests: 1_000, drain: "6s" });
          assert.deepEqual([result.failures, result.cut], [{}, 0]);
          assert(result.drainedMs >= 6_000, `${result.drainedMs} ms`);
        },
      );

      await t.step("users can choose the nodes that answer", async () => {
        await lab.fleet("h1", "node", "update", "--label-add", "public=yes", "h2");
        await typed("fleet service update --constraint-add node.labels.public==yes fleet-proxy");
        await browser.answers("h2", "https://news.lan/nothing", /404/);
        await until(
          "h1 is silent",
          async () => (await browser.open("h1", "https://news.lan/")).code === 7,
        );
      });
    } finally {
      await Deno.remove(roots);
    }
  });
});
