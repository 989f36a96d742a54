/** A clone tries every way to its original and to the machines around it. The original shows that each way exists. */
import assert from "node:assert/strict";
import { LISTEN, PORT, SEND } from "../../support/message_probes.ts";
import { until } from "../../support/until.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { nameServer, plugIn, ROUTER } from "../support/home_server/other_machine.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

/** As a container with `sysctls` or `NET_ADMIN` can. */
const TURN_IPV6_ON = "cd /proc/sys/net/ipv6/conf/eth0; echo 0 >accept_dad; echo 0 >disable_ipv6";

/** The places in the app's containers that it writes to, one for each kind of mount. */
const FILES = ["named", "fixed", "outer", "bound", "absolute", "relative", "unnamed"]
  .map((folder) => `/${folder}/file`).concat("/single");

const webServer = (settings: object): object => ({
  image: "busybox:latest",
  command: ["sh", "-c", "mkdir /www; hostname >/www/index.html; exec httpd -f -h /www"],
  init: true,
  ...settings,
});
const ON_H1 = { placement: { constraints: ["node.hostname==h1"] } };

const shop = (login: string): object => ({
  services: {
    web: webServer({
      container_name: "shop-web",
      ports: [`7001:${PORT}`, `7001:${PORT}/udp`],
      networks: ["default", "common"],
      deploy: { ...ON_H1, labels: { "fleet.domain": "shop.lan", "fleet.domain.logins": login } },
      volumes: [
        ...["named:/named", "fixed:/fixed", "outer:/outer", "bound:/bound", "/unnamed"],
        ...["/srv/absolute:/absolute", "./relative:/relative", "/srv/single:/single"],
        "/srv/films:/films:ro",
      ],
    }),
    helper: { ...idleService(), volumes_from: ["web"] },
  },
  networks: { common: { external: true } },
  volumes: {
    named: {},
    fixed: { name: "fixed" },
    outer: { external: true },
    bound: { driver_opts: { type: "none", o: "bind", device: "/srv/bound" } },
  },
});

Deno.test("a clone is sealed", async (t) => {
  await withHomeServer("seal", { hosts: 2 }, async (server) => {
    const [h1, h2] = [server.host("h1"), server.host("h2")];
    const containerOf = (service: string): string =>
      `$(docker ps -qf label=com.docker.swarm.service.name=${service})`;
    const inside = (service: string): string =>
      `nsenter -t $(docker inspect -f '{{.State.Pid}}' ${containerOf(service)}) -n`;
    const exec = (service: string, script: string) =>
      h1.sh(`docker exec ${containerOf(service)} sh -ec '${script}'`);
    const listen = (prefix = ""): string => `${prefix} ${LISTEN} /srv/heard >/dev/null 2>&1 &`;
    const heard = async (): Promise<string> =>
      await h1.sh("cat /srv/heard /srv/asked") + await h2.read("/srv/heard");
    const page = async (from: typeof h1, args: string): Promise<string> => {
      let text = "";
      await until(
        `${args} from ${from.name}`,
        async () => {
          text = (await from.try(`curl --noproxy '*' -fksm3 ${args}`)).stdout;
          return text !== "";
        },
        60_000,
        250,
      );
      return text;
    };

    await Promise.all([server.form(), loadProxyImage(server.lab.lab.hosts)]);
    const logged = "--log-queries --log-facility=/srv/asked";
    await h1.sh(`${plugIn(ROUTER)}
      there ${nameServer({ "known.test": "192.0.2.1" })} ${logged}
      echo nameserver ${ROUTER.address} >/etc/resolv.conf
      mkdir /srv/absolute /srv/bound /srv/films; touch /srv/single; echo film >/srv/films/one
      docker volume create outer; fleet network create common
      ${listen(`nsenter --net=/run/netns/${ROUTER.name}`)}
      ${listen()}`);
    await h2.sh(listen());
    const hash = (await h1.sh("openssl passwd -6 secret")).trim().replaceAll("$", "$$$$");
    await h1.writeProject(`${PROJECTS}/shop`, shop(`ann:${hash}`));
    await h1.sh("fleet up", { cwd: `${PROJECTS}/shop` });
    await exec("shop_web", FILES.map((file) => `echo live >${file}`).join("; "));
    await h1.sh(listen(inside("shop_web")));
    await until("all listen", async () => (await heard()).match(/listens/g)?.length === 4);
    const cloned = await h1.sh("fleet stack clone shop trial", { cwd: PROJECTS });

    const checkNothingArrives = async (round: string): Promise<void> => {
      const format = '{{(index .NetworkSettings.Networks "common").IPAddress}}';
      const original = await h1.sh(`docker inspect -f '${format}' ${containerOf("shop_web")}`);
      const places = {
        host: `${h1.address},${PORT}`,
        gateway: `$gateway,${PORT}`,
        node: `${h2.address},${PORT}`,
        router: `${ROUTER.address},${PORT}`,
        original: `${original.trim()},${PORT}`,
        published: `${h1.address},7001`,
      };
      const ways = [
        ...Object.entries(places).flatMap(([way, at]) => [`tcp,${way},${at}`, `udp,${way},${at}`]),
        `udp,link,ff02::1%eth0,${PORT}`,
      ];
      const nameServers = { engine: "127.0.0.11", fleet: "$gateway", direct: ROUTER.address };
      const questions = Object.entries(nameServers).map(([way, at]) => `udp,${way},${at},53`);
      const send = (stack: string) =>
        h1.sh(`gateway=$(${inside(`${stack}_web`)} ip route show default | cut -d' ' -f3)
          ${inside(`${stack}_web`)} sh -ec '${TURN_IPV6_ON}'
          ${inside(`${stack}_web`)} ${SEND} ${stack}-${round} ${
          [...ways, ...questions].join(" ")
        }`);
      // The clone sends first, so its messages would be there once the original's are.
      await send("trial");
      const expected = [
        ...ways.map((way) => `shop-${round} ${way.split(",", 2).join(" ")}\n`),
        ...Object.keys(nameServers).map((way) => `shop-${round}-${way}.test`),
      ];
      let lacking = expected;
      await until(
        "the original reaches all",
        async () => {
          await send("shop");
          const text = await heard();
          lacking = expected.filter((line) => !text.includes(line));
          return lacking.length === 0;
        },
        20_000,
        250,
      ).catch(() => assert.deepEqual(lacking, []));
      assert.doesNotMatch(await heard(), /trial-(first|second)/);
    };
    const checkWritesStay = async (text: string): Promise<void> => {
      const read = `cat ${FILES.join(" ")}`;
      for (const service of ["trial_web", "trial_helper"]) {
        await exec(service, FILES.map((file) => `echo ${text} >${file}`).join("; "));
        await assert.rejects(exec(service, "echo x >/films/one"), /Read-only/);
      }
      assert.equal(await exec("trial_web", `${read} /films/one`), `${text}\n`.repeat(8) + "film\n");
      assert.equal(await exec("shop_web", read), "live\n".repeat(8));
    };

    await t.step(
      "it reaches neither the original, a host, the network nor a name server",
      async () => {
        await checkNothingArrives("first");
        const own = await exec("trial_web", "hostname");
        assert.equal(await exec("trial_helper", "wget -qO- web"), own);
        assert.equal(await exec("trial_web", "wget -qO- shop-web"), own);
      },
    );

    await t.step("it starts with the data, and no write reaches the original", async () => {
      assert.equal(await exec("trial_web", `cat ${FILES.join(" ")}`), "live\n".repeat(8));
      await checkWritesStay("first");
    });

    await t.step("its address answers at both nodes, behind the original's login", async () => {
      assert.match(cloned, /https:\/\/trial\.lan/);
      for (const { address } of [h1, h2]) {
        const at = (host: string) => `--resolve ${host}:443:${address} https://${host}`;
        const visit = (host: string) => page(h2, `-u ann:secret ${at(host)}`);
        assert.equal(await visit("trial.lan"), await exec("trial_web", "hostname"));
        assert.equal(await visit("shop.lan"), await exec("shop_web", "hostname"));
        assert.equal(await page(h2, `-w '%{http_code}' ${at("trial.lan")}`), "401");
      }
    });

    await t.step("it stays sealed after fleet up in its folder", async () => {
      const before = await exec("trial_web", "hostname");
      await h1.sh("sed -i 's/^  web:/&\\n    environment: [A=1]/' compose.yaml; fleet up", {
        cwd: `${PROJECTS}/trial`,
      });
      assert.notEqual(await exec("trial_web", "hostname"), before);
      assert.equal(await exec("trial_web", `cat ${FILES.join(" ")}`), "first\n".repeat(8));
      await checkNothingArrives("second");
      await checkWritesStay("second");
    });

    await t.step("once it is opened, it has its data and reaches the network", async () => {
      await h1.sh("fleet stack open --yes trial");
      assert.equal(await exec("trial_web", `cat ${FILES.join(" ")}`), "second\n".repeat(8));
      await h1.sh(`${inside("trial_web")} ${SEND} opened tcp,router,${ROUTER.address},${PORT}`);
      await until("the router hears it", async () => (await heard()).includes("opened tcp"));
      await checkWritesStay("third");
    });

    await t.step("an app with only ports is reached at free ones", async () => {
      const one = webServer({ ports: ["8080:80"], deploy: ON_H1 });
      const two = webServer({ ports: ["8081:80"], deploy: { ...ON_H1, replicas: 2 } });
      await h1.writeProject(`${PROJECTS}/tiny`, { services: { one, two } });
      await h1.sh("fleet up", { cwd: `${PROJECTS}/tiny` });
      assert.match(await h1.sh("fleet stack clone tiny copy", { cwd: PROJECTS }), /:3000[01]/);
      const own = await h1.sh("docker ps -qf label=com.docker.stack.namespace=copy");
      const visits = [[h1, "127.0.0.1"], [h2, h1.address], [h2, h2.address]] as const;
      for (const port of [30_000, 30_001]) {
        for (const [from, address] of visits) {
          assert(own.includes(await page(from, `http://${address}:${port}`)));
        }
      }
    });
  });
});
