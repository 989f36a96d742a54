/**
 * The life of a cluster on machines as users have them: systemd, cgroup v2, and firewalld or ufw.
 * Each step needs the ones before it, so the first failure ends the walk.
 */
import assert from "node:assert/strict";
import { until } from "../support/until.ts";
import type { Machine } from "./support/machine.ts";
import { OUTSIDE, type Outside } from "./support/outside.ts";
import { NEXT_VERSION } from "../support/versions.ts";
import { allEnded, RELEASES, withSite } from "./support/site.ts";
import { DATA, FILL, LIST, PROBE_PORTS, WRITE_SHOP } from "./support/stack.ts";
import { deployFromGit } from "./repos/from_git.ts";

/** Ways to deploy the stack `shop`. The walk takes the first. */
const DEPLOY: readonly ((manager: Machine, outside: Outside) => Promise<unknown>)[] = [
  deployFromGit,
  (manager) => manager.must(`${WRITE_SHOP}\nfleet stack deploy -c shop/compose.yaml shop`),
];
const INSTALL = `curl -fsSL ${RELEASES}/channels/install.sh | sh -s --`;
const UNIT = "/etc/systemd/system/fleet.service";
const NODES = "fleet node ls --format '{{.Hostname}} {{.Status}}' | sort";
const DB = "docker ps -q -f name=shop.db";
/** Asks `db` by its name, from inside `web`. */
const ASK_DB = "docker exec $(docker ps -q -f name=shop.web) curl -fsSm 5 db:8000/shared/table";
/** Asks the probe of a machine from the local probe, at its virtual address and at its own. */
const askProbe = (name: string) =>
  "docker exec $(docker ps -q -f name=shop.at-) " +
  `curl -fsSm 5 at-${name}:8000/hostname tasks.at-${name}:8000/hostname`;
const JOURNAL =
  "journalctl -u fleet -n 40 --no-pager; fleet service ps --no-trunc shop_web shop_db || true";

Deno.test("fleet works as it is installed: under systemd, with cgroup v2 and firewalls", (t) =>
  withSite(async ({ outside, machines }) => {
    const [m1, m2] = machines;
    const onBoth = <T>(run: (machine: Machine) => Promise<T>) => allEnded(machines.map(run));
    const step = async (name: string, run: () => Promise<unknown>) => {
      if (await t.step(name, async () => void await run())) return;
      const logs = await onBoth((machine) => machine.must(JOURNAL).catch(String));
      assert.fail(`the walk ends at "${name}"\n${logs.join("\n")}`);
    };
    const serves = async () => {
      await onBoth((machine) => machine.until(machine.firewall.check));
      await m1.until(NODES, /^m1 Ready\nm2 Ready$/);
      await m2.until(ASK_DB, /^rows$/);
      for (const [name, port] of Object.entries(PROBE_PORTS)) {
        await onBoth(async (machine) => {
          await machine.until(askProbe(name), new RegExp(`^probe-${name}\nprobe-${name}$`));
          const url = `http://${machine.address}:${port}/hostname`;
          await until(url, async () => await outside.curl(url) === `probe-${name}\n`);
        });
      }
      const root = `${outside.folder}/root.crt`;
      await until("the domain at both nodes", async () => {
        await Deno.writeTextFile(root, await m1.must("fleet domain root"));
        const ask = ["--cacert", root, "https://shop.lan/pages/hello", "--resolve"];
        const said = await onBoth(({ address }) => outside.curl(...ask, `shop.lan:443:${address}`));
        return said.join("") === "hello\nhello\n";
      }, 120_000);
      const dashboard = ["--cacert", root, `https://${m1.address}:2380/`];
      await until("the dashboard", async () => /<title>/.test(await outside.curl(...dashboard)));
    };
    let [holder, other] = machines;
    let files = "";
    const move = async () => {
      await m1.must(`fleet volume move shop_data ${other.name}`);
      [holder, other] = [other, holder];
      assert.equal(await holder.must(LIST), files);
      await m2.until(ASK_DB, /^rows$/);
    };

    await step("curl | sh installs a service that runs", () =>
      onBoth(async (machine) => {
        assert.equal(
          await machine.must("docker info -f '{{.CgroupVersion}} {{.CgroupDriver}}'"),
          "2 systemd",
        );
        assert.match(await machine.must(`${INSTALL} --yes`), /Signature of fleet .*: good/);
        await machine.must("systemctl is-enabled fleet; systemctl is-active fleet; fleet info");
        assert.equal(
          await machine.must(`cat ${UNIT}`),
          await machine.must(`${INSTALL} --print systemd`),
        );
      }));

    await step("init and join", async () => {
      await m1.must(`fleet init --advertise-addr ${m1.address}`);
      await m1.must("fleet ui enable");
      const token = await m1.must("fleet join-token -q worker");
      await m2.must(`fleet join --token ${token} ${m1.address}:2377`);
      await m1.until(NODES, /^m1 Ready\nm2 Ready$/);
    });

    await step("a stack is built, and runs without root", async () => {
      await DEPLOY[0]!(m1, outside);
      await m2.until("docker exec $(docker ps -q -f name=shop.web) cat /site/pages/hello", /hello/);
      await until("db", async () => (await onBoth((each) => each.must(DB))).join("") !== "");
      if (await m2.must(DB) !== "") [holder, other] = [m2, m1];
      await holder.must(FILL);
      files = await holder.must(LIST);
    });

    await step("names, overlay networks, published ports and a domain work", serves);

    await step("they work after a reload of the firewalls", async () => {
      await onBoth((machine) => machine.must(machine.firewall.reload));
      await serves();
    });

    await step("doctor finds no error", () => m1.until("fleet doctor"));

    await step("doctor finds a firewall that blocks names", async () => {
      await m2.must(
        `nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }'
        nft add rule inet own in udp dport 53 drop`,
      );
      await m1.until("fleet doctor || true", /error +m2: its containers cannot resolve names/);
      await m2.must("nft delete table inet own");
    });

    await step("a volume moves with its setgid folder", move);

    await step("a restore brings back the content and the modes", async () => {
      await m1.must("fleet volume repository /mnt/nas/volumes; fleet volume backup shop_data");
      await holder.must(`rm -r ${DATA}/shared`);
      await m1.must("fleet volume restore --yes shop_data");
      assert.equal(await holder.must(LIST), files);
      await m2.until(ASK_DB, /^rows$/);
    });

    await step("a release server of an unknown authority is refused with the cause", async () => {
      const { code, stderr } = await m1.run(`fleet upgrade --yes --from https://${m2.address}`);
      assert.notEqual(code, 0);
      assert.match(stderr, /cannot fetch https:\S+ .*(certificate|fatal alert)/);
    });

    await step(
      "fleet upgrade goes through a proxy, and updates the unit of old versions",
      async () => {
        await onBoth((machine) =>
          machine.must(
            `for name in HTTP HTTPS; do echo $name"_PROXY=http://${OUTSIDE}:3128"; done >>/etc/default/fleet
          echo NO_PROXY=${OUTSIDE} >>/etc/default/fleet
          systemctl restart fleet
          sed -i 's/^OOMPolicy=.*/RestrictSUIDSGID=yes/' ${UNIT}; systemctl daemon-reload`,
          )
        );
        await m1.until(NODES, /^m1 Ready\nm2 Ready$/);
        const containers = () => onBoth((machine) => machine.must("docker ps -q | sort"));
        const before = await containers();
        await m1.must("fleet upgrade --all --yes --channel next --from https://releases.test");
        for (const said of await onBoth((machine) => machine.must("fleet --version"))) {
          assert(said.startsWith(`fleet version ${NEXT_VERSION},`), said);
        }
        assert.deepEqual(await containers(), before);
        await m1.until(NODES, /^m1 Ready\nm2 Ready$/);
        await move();
      },
    );

    await step("both machines come back after a reboot", async () => {
      await onBoth((machine) => machine.reboot());
      await serves();
      assert.equal(await holder.must(LIST), files);
    });

    await step("a power cut loses no acknowledged change and no moved data", async () => {
      await move();
      await m1.must("echo kept | fleet config create last -");
      await onBoth((machine) => machine.cutPower("/unflushed"));
      await onBoth((machine) => machine.powerOn());
      await onBoth((machine) => machine.must("test ! -s /unflushed"));
      await serves();
      await m1.must("fleet config inspect last");
      assert.equal(await holder.must(LIST), files);
    });

    await step("uninstall leaves nothing of fleet but the volume", async () => {
      for (const machine of [m2, m1]) {
        await machine.must(`${INSTALL} --uninstall --purge --yes`);
        const left = await machine.must(`docker ps -q; ip -o link | grep ' flx*-' || true
          { iptables -S; nft list tables; systemctl list-unit-files; } | grep 'fl-\\|fleet' || true
          find /etc/systemd -name '*fleet*'
          ls -d /usr/local/bin/fleet* /var/lib/fleet /var/cache/fleet /etc/fleet 2>/dev/null || true`);
        assert.equal(left, "");
        assert.doesNotMatch(await machine.must(machine.firewall.settings), /\bfl-|fleet/);
      }
      assert.equal(await holder.must(LIST), files);
    });
  }));
