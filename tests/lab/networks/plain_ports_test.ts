/** The ports of a plain container, from its own node, from another one, and from containers. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { composeService, udpServer } from "../support/healing.ts";
import { loadNetworkImage } from "../support/network_image.ts";

const TELLS_CLIENT = udpServer(53, 'join(".", unpack("x4C4", $from))')[2]!;
const SERVER = "busybox mkdir -p /www/cgi-bin; cd /www/cgi-bin; " +
  `printf '#!/bin/sh\\necho; echo $REMOTE_ADDR\\n' >index.cgi; busybox chmod +x *; ` +
  `perl -e '${TELLS_CLIENT}' & exec httpd -f -p 0.0.0.0:80 -h /www`;
/** The socket is connected, so it accepts an answer only from the address that it has asked. */
const ASK_UDP =
  'alarm 3; socket(S, 2, 2, 0); @to = split(/[.:]/, shift); connect(S, pack("SnC4x8", ' +
  '2, pop(@to), @to)); send(S, "x", 0); recv(S, $text, 99, 0); print $text';

Deno.test("the engine publishes a plain container's ports, and other nodes pass them on", async (t) => {
  await withFleetLab("plain-ports", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const [one, two] = [h1.address, h2.address];
    const up = async (project: string, app: object, ...flags: string[]): Promise<string> => {
      const file = `${h1.layout.folder}/${project}.yaml`;
      const services = { app: composeService(["sh", "-c", SERVER], app) };
      await Deno.writeTextFile(file, JSON.stringify({ services, volumes: { data: {} } }));
      return await lab.fleet("h1", "up", "-p", project, "-f", file, "--pull", "never", ...flags);
    };
    const inspect = async (project: string, format: string): Promise<string> => {
      const [container] = await lab.containers(`${project}_app`);
      return (await lab.host(container!.host).docker(["inspect", "-f", format, container!.id]))
        .stdout.trim();
    };
    const networksOf = (project: string): Promise<string> =>
      inspect(project, "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}");
    /** The client's address as the app sees it. The client is a host, or a project's container. */
    const ask = async (from: string, place: string): Promise<string> => {
      const argv = place.endsWith("/udp")
        ? ["perl", "-e", ASK_UDP, place.slice(0, -4)]
        : ["curl", "--noproxy", "*", "-sm3", `http://${place}/`];
      if (/^h\d/.test(from)) return (await lab.host(from).exec(argv)).stdout.trim();
      const { host, id } = (await lab.containers(`${from}_app`))[0]!;
      return (await lab.host(host).docker(["exec", id, ...argv])).stdout.trim();
    };
    const seen = async (from: string, place: string): Promise<string> => {
      let client = "";
      await until(
        `${place} from ${from}`,
        async () => (client = await ask(from, place)) !== "",
        30_000,
        250,
      );
      return client;
    };
    const shop = { ports: ["8080:80", "53:53/udp", "80", "127.0.0.1:8081:80", `${one}:8082:80`] };
    const direct = ["8080", "53/udp", "30000", "8082"].map((port) => `${one}:${port}`);
    const passed = [`${two}:8080`, `${two}:53/udp`, "127.0.0.1:8081", "[::1]:8080"];
    const ways = Object.entries({
      h1: ["127.0.0.1:8080", "127.0.0.1:8081", "[::1]:8080", `${one}:8080`, `${two}:8080`],
      h2: [...direct, ...passed],
      shop: direct.slice(0, 2),
      other: direct,
    }).flatMap(([from, places]) => places.map((place) => [from, place] as const));
    const answersAll = async (): Promise<void> => {
      for (const way of ways) await seen(...way);
    };
    await Promise.all([lab.form(), loadNetworkImage([h1, h2])]);
    await Promise.all([
      up("shop", shop),
      up("other", { ports: ["8090:80", "9000-9099:80-179", `${two}:8091:80`] }),
    ]);

    await t.step("the app sees its clients, and is on its file's network only", async () => {
      await answersAll();
      for (const place of direct) assert.equal(await seen("h2", place), two, place);
      assert.equal(await networksOf("shop"), "shop_default");
      assert.equal(await ask("h2", `${one}:8081`), "");
      assert.match((await h1.docker(["ps"])).stdout, /0.0.0.0:8080->80/);
      const [task] = await lab.running("shop_app");
      assert.doesNotMatch(JSON.stringify(task!.Status), /PublishedPort/);
      await lab.fleet("h1", "doctor", "ingress");
    });

    await t.step("another node's clients do not come from the app's subnet", async () => {
      const gateway = await inspect("shop", "{{.NetworkSettings.Networks.shop_default.Gateway}}");
      assert.notEqual(await seen("h1", `${two}:8080`), gateway);
    });

    await t.step(
      "the owner's rule blocks a port, and other stacks have no way past it",
      async () => {
        const rule =
          "DOCKER-USER -p tcp -m conntrack --ctorigdstport 8080 --ctdir ORIGINAL -j REJECT";
        const address = await inspect(
          "shop",
          "{{.NetworkSettings.Networks.shop_default.IPAddress}}",
        );
        const { stdout } = await h1.exec(["nft", "list set ip fleet stand-ins"]);
        const places = [`${one}:8080`, address, /(\d+\.){3}\d+/.exec(stdout)![0]];
        await h1.exec(["iptables", "-I", ...rule.split(" ")]);
        const asked = [ask("h2", `${one}:8080`), ...places.map((place) => ask("other", place))];
        assert.deepEqual(await Promise.all(asked), ["", "", "", ""]);
        await h1.exec(["iptables", "-D", ...rule.split(" ")]);
      },
    );

    await t.step("the mesh serves the ports that the engine cannot publish", async () => {
      assert.equal(await seen("h2", `${one}:8090`), two);
      for (const place of [`${one}:9000`, `${two}:9000`, `${two}:8090`, `${two}:8091`]) {
        await Promise.all([seen("h2", place), seen("shop", place)]);
      }
      assert.equal(await networksOf("other"), "ingress other_default");
      const [{ id } = { id: "" }] = await lab.containers("other_app");
      const gateway = await inspect("other", "{{.NetworkSettings.Networks.other_default.Gateway}}");
      const { stdout } = await h1.docker(["exec", id, "busybox", "ip", "route"]);
      assert.match(stdout, new RegExp(`default via ${gateway} dev eth0`));
    });

    await t.step("the ports pass to the mesh with replicas, and back", async () => {
      await up("shop", shop, "--scale", "app=2");
      await answersAll();
      assert.equal(await networksOf("shop"), "ingress shop_default");
      await up("shop", { ...shop, volumes: ["data:/data"] }, "--scale", "app=1");
      await answersAll();
      assert.equal(await seen("h2", `${one}:8080`), two);
    });

    await t.step("a safe update closes every way", async () => {
      const healthcheck = { test: "test -e /data/ok", interval: "1s", start_period: "5m" };
      const [old] = await lab.containers("shop_app");
      const update = up("shop", { ...shop, volumes: ["data:/data"], healthcheck }, "--safe");
      const newest = async (): Promise<string> =>
        ((await lab.containers("shop_app"))[0] ?? old!).id;
      await until(
        "the new version",
        async () => await newest() !== old!.id,
        120_000,
      );
      await seen("shop", "127.0.0.1:80");
      for (const way of ways) assert.equal(await ask(...way), "", way.join(" "));
      await h1.docker(["exec", await newest(), "busybox", "touch", "/data/ok"]);
      await update;
      await answersAll();
    });

    await t.step("they answer after a restart, and without the agent", async () => {
      await lab.fleet("h1", "compose", "-p", "shop", "restart");
      await answersAll();
      await h1.stop("agent");
      await answersAll();
      await h1.startAgent();
    });

    await t.step("after a move, the other node's engine has them", async () => {
      await until(
        "both nodes",
        async () => (await lab.try("h1", "doctor", "ingress")).code === 0,
        60_000,
        1_000,
      );
      assert.match(
        await lab.fleet("h1", "stack", "move", "shop", "h2"),
        new RegExp(`router to ${two}`),
      );
      for (const port of ["8080", "53/udp"]) assert.equal(await seen("h1", `${two}:${port}`), one);
      for (const place of [...direct, "[::1]:8080"]) await seen("h1", place);
    });
  });
});
