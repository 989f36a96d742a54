/**
 * A Compose project's life under fleet on a Debian with its defaults: systemd, cgroup v2, AppArmor,
 * IPVS, systemd-resolved and ufw. Each step needs the ones before it.
 */
import assert from "node:assert/strict";
import { until } from "../support/until.ts";
import { PATIENT, withReleaseServer } from "./support/release_server.ts";

const [PLAIN, BALANCED] = [8080, 8081];
/** Each row is the number of its line, so a gap or a repeat shows. */
const WRITER = `httpd -h /data; touch /data/rows; n=$$(wc -l </data/rows)
  while n=$$((n + 1)); do echo $$n >>/data/rows; echo $$n >>/files/rows; sleep 1; done`;
const service = (script: string, more: object) => ({
  ...{ image: "box:1", init: true, restart: "unless-stopped", pull_policy: "never" },
  ...{ command: ["sh", "-c", script], ...more },
});
const FILES = {
  "compose.yaml": {
    services: {
      db: service(WRITER, {
        ...{ ports: [`${PLAIN}:80`], volumes: ["data:/data", "./files:/files"] },
        mem_limit: "64m",
      }),
      web: service("exec httpd -f -h /etc", { depends_on: ["db"], deploy: { replicas: 2 } }),
    },
    volumes: { data: {} },
  },
  /** Under Compose, replicas cannot share a port. */
  "port.yaml": { services: { web: { ports: [`${BALANCED}:80`] } } },
  /** It damages the data and serves, but never becomes healthy. It ends when the test says so. */
  "broken.yaml": {
    services: {
      db: {
        command: [
          "sh",
          "-c",
          "echo bad >/data/note; httpd -h /data; until [ -e /files/end ]; do sleep 1; done; exit 1",
        ],
        healthcheck: { test: "false", start_period: "10m" },
      },
    },
  },
};

Deno.test("a Compose project runs, is saved and comes back on a stock machine", (t) =>
  withReleaseServer(1, async ({ network, machines }, server) => {
    const vm = machines[0]!;
    const sh = async (script: string) =>
      (await vm.must(`set -e; exec 2>&1; mkdir -p /srv/shop; cd /srv/shop\n${script}`, PATIENT))
        .trim();
    /** Asks from another machine. Empty without an answer. */
    const visit = (port: number, path: string) =>
      network.must(`curl -fsm 5 --noproxy '*' http://${vm.address}:${port}/${path}`)
        .then((page) => page.trim(), () => "");
    const soon = (what: string, holds: () => Promise<boolean>) =>
      until(what, holds, PATIENT.timeoutMs / 2, 2_000);
    const serves = async () => {
      await soon("the note", async () => await visit(PLAIN, "note") === "precious");
      const rows = (await visit(PLAIN, "rows")).split("\n").map(Number);
      assert.deepEqual(rows, rows.map((_, i) => i + 1));
      const replicas = new Set([""]);
      await soon(
        "both replicas",
        async () => replicas.add(await visit(BALANCED, "hostname")).size > 2,
      );
      assert.equal(await sh("docker exec shop-web-1 wget -qO- db/note"), "precious");
      await sh("docker exec shop-db-1 wget -qO- web/hostname");
      assert.match(await sh("docker exec shop-db-1 nslookup -type=a nas.home."), /192\.0\.2\.7/);
    };
    const step = async (name: string, run: () => Promise<unknown>) => {
      if (await t.step(name, async () => void await run())) return;
      const said = await sh(
        "journalctl -u fleet -n 60; docker ps -a; fleet stack ps --no-trunc shop",
      ).catch(String);
      assert.fail(`the journey ends at "${name}"\n${said}`);
    };

    await step("Compose runs the project, past ufw", async () => {
      for (const [name, file] of Object.entries(FILES)) {
        await sh(`echo '${btoa(JSON.stringify(file))}' | base64 -d >${name}`);
      }
      await sh(`echo 192.0.2.7 nas.home >>/etc/hosts; ufw --force enable
        grep -q 127.0.0.53 /etc/resolv.conf
        docker compose up -d; docker exec shop-db-1 sh -c 'echo precious >/data/note'`);
      assert.equal(await sh("docker info -f '{{.CgroupVersion}} {{.CgroupDriver}}'"), "2 systemd");
      await soon("the note", async () => await visit(PLAIN, "note") === "precious");
    });

    await step("fleet is installed, and takes the project over", async () => {
      await server.install(vm);
      await sh(`fleet init --advertise-addr ${vm.address}; fleet up --yes`);
      await soon("the note", async () => await visit(PLAIN, "note") === "precious");
      assert.equal(
        await sh("docker exec shop-db-1 cat /proc/1/attr/current /sys/fs/cgroup/memory.max"),
        `docker-default (enforce)\n${64 << 20}`,
      );
    });

    await step(
      "IPVS balances the replicas, and the plan says that ufw closes their port",
      async () => {
        const said = await sh("mv port.yaml compose.override.yaml; fleet up");
        assert.match(said, new RegExp(`closes .*${BALANCED}/tcp \\(shop_web\\)`));
        assert.equal(await visit(BALANCED, "hostname"), "");
        await sh(`ufw allow ${BALANCED}/tcp`);
        await serves();
        assert.match(await sh("ipvsadm -Ln"), /Masq/);
      },
    );

    await step("stats reads cgroup v2", async () => {
      await soon(
        "the memory",
        async () => /db .* [1-9][\d.]*[KM]iB/.test(await sh("fleet stats shop")),
      );
      assert.match(await sh("fleet compose stats --no-stream db"), /[KM]iB \/ 64MiB/);
    });

    await step("a backup under writes", async () => {
      const said = await sh("fleet volume repository /srv/backups; fleet stack backup shop");
      assert.match(said, /Backed up shop/);
    });

    await step("a bad update is tried behind closed ports, and undone", async () => {
      const files = "-f compose.yaml -f compose.override.yaml -f broken.yaml";
      const visits = async () => {
        await soon(
          "the new version",
          async () => await sh("docker exec shop-db-1 wget -qO- 127.0.0.1/note || true") === "bad",
        );
        const pages = [await visit(PLAIN, "note"), await visit(BALANCED, "hostname")];
        await sh("touch files/end");
        return pages;
      };
      const [said, pages] = await Promise.all([
        sh(`fleet up --safe ${files} || echo $?`),
        visits(),
      ]);
      assert.deepEqual(pages, ["", ""]);
      assert.match(said, /the old version and its data are back[^]*3$/);
      await serves();
    });

    await step("a restore brings back the volume and the folder", async () => {
      await sh("docker exec shop-db-1 rm /data/note /files/rows; fleet stack restore --yes shop");
      await serves();
      assert.equal(await sh("head -1 files/rows"), "1");
    });

    await step("the same containers serve after a reboot, and doctor finds no error", async () => {
      const containers = () => sh("docker ps -q | sort");
      const before = await containers();
      await vm.reboot();
      await serves();
      assert.equal(await containers(), before);
      assert.match(await sh("ufw status"), /Status: active/);
      assert.doesNotMatch(await sh("fleet doctor"), /firewall rule/);
      assert.doesNotMatch(
        await sh("journalctl _TRANSPORT=kernel _TRANSPORT=audit"),
        /apparmor="DENIED"/,
      );
    });
  }));
