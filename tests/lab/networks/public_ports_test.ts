/** h1 and h3 are rented servers, and h2 is at home. The outside of its router is the stranger. */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { doctorSays } from "../support/doctor_advice.ts";
import { BINARY, withFleetLab } from "../support/fleet_lab.ts";
import { loadProxyImage } from "../support/proxy_image.ts";

const [H1, H3] = ["203.0.113.1", "203.0.113.3"];
const SERVER = `image: busybox:latest
    command: [sh, -c, "echo hello >/index.html; exec httpd -f -p 80 -h /"]
    stop_signal: SIGKILL`;
const STACK = `services:
  home:
    ${SERVER}
    ports: ["8080:80", "${H1}:8081:80", "8082:80", "9000-9099:80-179", "5353:53/udp"]
    deploy:
      labels: { fleet.domain: "shop.example.com:80,http-only", fleet.source.8082: proxy }
      placement: { constraints: [node.hostname == h2] }
  rented:
    ${SERVER}
    ports: ["8090:80"]
    deploy:
      placement: { constraints: [node.hostname == h1] }
`;
const HOME_PORTS = [...[8080, 8081, 8082, 9000].map((port) => `${H1} ${port}`), "fd77::1 8080"];

Deno.test("a rented server closes the ports of the apps at home", async (t) => {
  const step = async (name: string, run: () => Promise<void>): Promise<void> =>
    assert.ok(await t.step(name, run));
  await withFleetLab("public-ports", 3, async (lab) => {
    const [h1, h3, router] = [lab.host("h1"), lab.host("h3"), lab.lab.routerOf("h2")!];
    const addresses = (n: number): string[] => [
      ...["sh", "-c"],
      `ip addr add 203.0.113.${n}/24 dev eth0 && ip addr add fd77::${n}/64 dev eth0 nodad`,
    ];
    await Promise.all([h1.exec(addresses(1)), h3.exec(addresses(3)), router.exec(addresses(9))]);
    await router.exec(["nft", "insert rule ip router input ct state established accept"]);
    await loadProxyImage(lab.lab.hosts);
    const stranger = (line: string): Promise<string> => router.exec(["bash", "-c", `${line}; :`]);
    const isOpen = async (place: string): Promise<boolean> =>
      await stranger(`timeout 2 bash -c ': </dev/tcp/${place.replace(" ", "/")}' && echo y`) !== "";
    const become = async (open: boolean, ...places: string[]): Promise<void> => {
      for (const place of places) {
        await until(
          `${place} open: ${open}`,
          async () => await isOpen(place) === open,
          60_000,
          250,
        );
      }
    };
    const servesDomain = (address: string): Promise<unknown> => {
      const curl = `curl --noproxy '*' -sm 2 -H 'Host: shop.example.com' http://${address}/`;
      return until("the domain", async () => /hello/.test(await stranger(curl)), 90_000, 250);
    };
    const file = `${h1.layout.folder}/compose.yml`;
    await Deno.writeTextFile(file, STACK);
    await lab.fleet("h1", "init", "--wireguard", "--advertise-addr", H1);
    const join = [
      "join",
      "--token",
      (await lab.fleet("h1", "join-token", "-q", "worker")).trim(),
      H1,
    ];

    await step("a script's join, the plan and doctor name the open ports", async () => {
      const { stderr } = await lab.try("h2", ...join);
      assert.match(stderr, /^Warning: node h1 offers .* 203.0.113.1; .*fleet.mesh=local h1.*\n$/);
      const named = /h1.* offers .*: 5353\/udp \S+ 8080\S+ \S+ 8081\S+ \S+ 8082\S+ \S+ 9000-9099/;
      assert.match((await lab.try("h1", "stack", "deploy", "-c", file, "shop")).stderr, named);
      await become(true, ...HOME_PORTS);
      await servesDomain(H1);
      await doctorSays(lab, "h1", 0, named);
    });

    await step(
      "the label closes them, and leaves the domain and the server's own port",
      async () => {
        const hasFlow = async (): Promise<boolean> =>
          /sport=53 /.test(
            (await h1.exec(["conntrack", "-L", "-p", "udp", "--dport", "5353"])).stdout,
          );
        await stranger(`echo >/dev/udp/${H1}/5353`);
        await until("a UDP flow to the task", hasFlow);
        await lab.fleet("h1", "node", "update", "--label-add", "fleet.mesh=local", "h1");
        await become(false, ...HOME_PORTS);
        // The kernel itself would keep it for 30 s.
        await until("the end of the flow", async () => !await hasFlow(), 15_000);
        await become(true, `${H1} 8090`, "fd77::1 8090");
        await servesDomain(H1);
        assert.match(await lab.fleet("h1", "doctor", "ingress"), /h1 8080.*fleet.mesh=local/);
      },
    );

    await step("a server that advertises a private address asks, and joins closed", async () => {
      const line = [BINARY, ...join, "--advertise-addr", h3.address].join(" ");
      const { stdout } = await capture(["script", "-qec", line, "/dev/null"], {
        env: h3.env(),
        stdin: "\n",
        timeoutMs: 60_000,
      });
      assert.match(stdout, /would offer .* 203.0.113.3: .*8080\/tcp.*Close these.*node joined/s);
      await servesDomain(H3);
      assert.equal(await isOpen(`${H3} 8080`), false);
    });

    await step("it stays closed after a reboot without a manager", async () => {
      await h1.stop("agent");
      await h3.stop("agent");
      await h3.crash();
      await h3.boot();
      await h3.exec(addresses(3));
      await stranger("ip neigh flush all");
      await h3.startEngine();
      await h3.startAgent();
      await servesDomain(H3);
      assert.equal(await isOpen(`${H3} 8080`), false);
    });
  }, { routers: [{ kind: "nat", hosts: ["h2"] }] });
});
