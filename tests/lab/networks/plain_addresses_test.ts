/** The address and the names of a plain container, through its changes of form. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const WAIT_MS = 60_000;

/** Answers with its stack's name and its host name. */
const server = (stack: string, more: object = {}) => ({
  ...idleService(),
  command: ["sh", "-c", `echo ${stack} $$(hostname) >/tmp/index.html; exec httpd -f -h /tmp`],
  ...more,
});
const on = (host: string, more: object = {}) => ({
  deploy: { placement: { constraints: [`node.hostname==${host}`] }, ...more },
});

Deno.test("addresses of plain containers", async (t) => {
  await withHomeServer("plain-addresses", { hosts: 2 }, async (home) => {
    await home.form();
    const h1 = home.host("h1");
    const up = async (stack: string, project: object) => {
      await h1.writeProject(`${PROJECTS}/${stack}`, project);
      await h1.sh("fleet compose up -d", { cwd: `${PROJECTS}/${stack}` });
    };
    const shop = (db: object) =>
      up("shop", { services: { web: { ...idleService(), ...on("h1") }, db: server("shop", db) } });
    const id = (service: string) =>
      `$(docker ps -q -f label=com.docker.swarm.service.name=${service} | tail -1)`;
    const inside = async (service: string, script: string) =>
      (await h1.sh(`docker exec ${id(service)} sh -c '${script}'`)).trim();
    const ask = (name: string) => inside("shop_web", `timeout 2 wget -qO- ${name} || true`);
    await shop(on("h1"));
    const address = await inside("shop_db", "hostname -i");

    await t.step("its name leads to its own address, also while the agent hangs", async () => {
      h1.labHost.signal("agent", "SIGSTOP");
      try {
        assert.ok((await inside("shop_web", "ping -c1 db")).includes(`from ${address}:`));
        assert.match(await inside("shop_db", "wget -qO- db"), /^shop /);
      } finally {
        h1.labHost.signal("agent", "SIGCONT");
      }
    });

    await t.step("a client that remembers the address reaches each successor", async () => {
      // Otherwise the client's kernel would find a successor by itself after half a minute.
      await h1.sh(`nsenter -n -t $(docker inspect -f '{{.State.Pid}}' ${id("shop_web")}) \
        ip ntable change name arp_cache dev eth0 base_reachable 3600000`);
      const balanced = on("h1", { update_config: { monitor: "1s" } });
      for (const next of [on("h2"), balanced, on("h1")]) {
        const before = await ask(address);
        await shop(next);
        await until(
          "a new answer",
          async () => !["", before].includes(await ask(address)),
          WAIT_MS,
        );
        assert.equal(await ask("db"), await ask(address));
      }
      assert.equal(await inside("shop_db", "hostname -i"), address);
    });

    await t.step("another stack on its network reaches a database of its own", async () => {
      const client = {
        ...{ ...idleService(), ...on("h1"), networks: ["default", "shop"], depends_on: ["db"] },
        command: ["sh", "-c", "until wget -qO /first db; do sleep 0.2; done; exec sleep 100000"],
      };
      const networks = { shop: { name: "shop_default", external: true } };
      await up("wiki", { services: { client, db: server("wiki", on("h2")) }, networks });
      const first = () => inside("wiki_client", "cat /first || true");
      await until("its first answer", async () => await first() !== "", WAIT_MS);
      assert.match(await first(), /^wiki /);
      assert.match(await ask("db"), /^shop /);
    });

    await t.step("more replicas join the running container behind its names", async () => {
      const db = { networks: { default: { aliases: ["store"] } } };
      await shop({ ...db, ...on("h1") });
      const first = `shop ${await inside("shop_db", "hostname")}`;
      await shop({ ...db, deploy: { replicas: 3 } });
      const answers = new Set<string>();
      await until("three replicas", async () => {
        answers.add(await ask("store")).delete("");
        return answers.size === 3;
      }, WAIT_MS);
      assert.ok(answers.has(first));
    });
  });
});
