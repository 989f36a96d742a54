/** The network keys of compose files, and networks shared with plain containers, on two hosts. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

const serve = (word: string): string =>
  `echo ${word} >/tmp/index.html; exec httpd -f -p 80 -h /tmp`;
const server = (word: string, host?: string): string =>
  `image: busybox:latest
    stop_signal: SIGKILL
    command: [sh, -c, "${serve(word)}"]
    deploy: {placement: {constraints: [${host ? `node.hostname==${host}` : ""}]}}`;

const stackFile = (lanAddress: string, dbHost: string): string => `
services:
  app:
    ${server("app")}
    links: ["db:mysql"]
    external_links: ["old:legacy"]
    networks: [inner, edge, lan]
  db:
    ${server(`db-${dbHost}`, dbHost)}
    container_name: notes-db
    networks:
      inner: {ipv4_address: 10.214.7.2, ipv6_address: "fd00:214::53"}
  admin:
    ${server("admin", "h2")}
    hostname: panel
    healthcheck: {test: "wget -qO- http://admin/", interval: 1s, retries: 30}
    ports:
      - 127.0.0.1:8321:80
      - "[::1]:8321:80"
      - {host_ip: ${lanAddress}, published: 8322-8323, target: 80}
      - {host_ip: 127.0.0.1, published: 8324, target: 80, mode: host}
    networks:
      inner: {interface_name: inner0, gw_priority: 5}
      lan: {ipv4_address: 10.214.9.53, mac_address: "02:00:00:00:09:53"}
networks:
  edge: {external: true}
  inner:
    driver: bridge
    driver_opts: {com.docker.network.bridge.name: br-notes}
    enable_ipv6: true
    ipam: {config: [{subnet: 10.214.7.0/24}, {subnet: "fd00:214::/64"}]}
  lan:
    driver: macvlan
    driver_opts: {parent: eth0}
    ipam: {config: [{subnet: 10.214.9.0/24}]}
`;

Deno.test("the networks of a compose file work on two hosts", async (t) => {
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const engine = async (host: string, ...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await lab.host(host).docker(args);
      assert.equal(code, 0, stderr);
      return stdout.trim();
    };
    const plain = (
      name: string,
      network: string,
    ): string[] => [
      "run",
      "-d",
      "--name",
      name,
      "--network",
      network,
      "busybox:latest",
      "sh",
      "-c",
      serve(name),
    ];
    const inside = async (service: string, ...args: string[]): Promise<string> => {
      const [{ host, id } = { host: "h1", id: service }] = await lab.containers(`n_${service}`);
      return (await lab.host(host).docker(["exec", id, ...args])).stdout.trim();
    };
    /** Fetches a page from a host, from a service's task or from a container of h1. */
    const page = async (from: string, to: string): Promise<string> => {
      const wget = ["timeout", "2", "busybox", "wget", "-Y", "off", "-qO-", `http://${to}/`];
      return /^h\d$/.test(from)
        ? (await lab.host(from).exec(wget)).stdout.trim()
        : await inside(from, ...wget);
    };
    const reaches = (from: string, to: string, word: string) =>
      until(
        `${from} gets ${word} from ${to}`,
        async () => await page(from, to) === word,
        20_000,
        200,
      );
    const stack = (verb: string, text: string, ...flags: string[]) =>
      lab.tryWith(
        "h1",
        ["stack", verb, "--resolve-image", "never", ...flags, "-c", "-", "n"],
        text,
      );
    const deploy = async (dbHost: string): Promise<void> => {
      const { code, stdout, stderr } = await stack(
        "deploy",
        stackFile(h1.address, dbHost),
        "--detach",
      );
      assert.equal(code, 0, stdout + stderr);
      for (const name of ["db", "admin", "app"]) await lab.converged(`n_${name}`, 1, 60_000);
    };

    await engine("h1", "network", "create", "edge");
    await engine("h1", ...plain("old", "edge"));
    assert.match(
      (await stack("deploy", stackFile(h1.address, "h2"))).stderr,
      /policy set --devices/,
    );
    assert.doesNotMatch(await lab.fleet("h1", "network", "ls"), /n_/);
    await lab.fleet("h1", "policy", "set", "--devices");
    await deploy("h2");

    await t.step("a port answers only at its addresses", async () => {
      for (const host of ["h1", "h2"]) {
        for (const to of ["127.0.0.1:8321", "[::1]:8321", `${h1.address}:8323`]) {
          await reaches(host, to, "admin");
        }
        for (
          const to of [
            `${h1.address}:8321`,
            "127.0.0.1:8322",
            ...[8321, 8322, 8324].map((port) => `${h2.address}:${port}`),
          ]
        ) {
          assert.equal(await page(host, to), "", `${host} to ${to}`);
        }
      }
      await reaches("h2", "127.0.0.1:8324", "admin");
      assert.match(await lab.fleet("h1", "service", "ls"), /127\.0\.0\.1\+\[::1\]:8321->80/);
      await lab.fleet("h1", "doctor", "ingress");
    });

    await t.step("names and fixed addresses reach the other host", async () => {
      for (const to of ["10.214.7.2", "[fd00:214::53]", "db", "notes-db", "mysql"]) {
        await reaches("app", to, "db-h2");
      }
      await reaches("app", "panel", "admin");
    });

    await t.step("macvlan connects the hosts' containers", async () => {
      await reaches("app", "10.214.9.53", "admin");
      const links = await inside("admin", "ip", "link");
      assert.match(links, /02:00:00:00:09:53/);
      assert.match(links, /inner0/);
    });

    await t.step("an engine's bridge is shared with plain containers", async () => {
      await reaches("old", "app", "app");
      for (const to of ["old", "legacy"]) await reaches("app", to, "old");
    });

    await t.step("engines assign addresses that nobody else has", async () => {
      const addresses = new Set<string>();
      for (const host of ["h1", "h2"]) {
        await engine(host, ...plain(`raw-${host}`, "n_inner"));
        const address = await engine(
          host,
          "inspect",
          "-f",
          "{{.NetworkSettings.Networks.n_inner.IPAddress}}",
          `raw-${host}`,
        );
        addresses.add(address);
        for (const from of ["app", "db"]) await reaches(from, address, `raw-${host}`);
      }
      assert.equal(addresses.size, 2);
      for (const host of ["h1", "h2"]) await engine(host, "rm", "-f", `raw-${host}`);
      assert.match((await h1.docker(plain("lost", "ingress"))).stderr, /no available/);
    });

    await t.step("Compose sees one id for a network", async () => {
      const id = (await lab.docker("h1", "network", "inspect", "-f", "{{.Id}}", "n_inner")).trim();
      const label = "com.docker.compose.project=p";
      await lab.docker("h1", ...plain("side", "edge").toSpliced(1, 0, "--label", label));
      await lab.docker("h1", "network", "connect", id, "side");
      await reaches("db", "side", "side");
      const filters = encodeURIComponent(JSON.stringify({ label: [label] }));
      assert.ok(
        JSON.stringify(await lab.get("h1", `/containers/json?filters=${filters}`)).includes(
          `"NetworkID":"${id}"`,
        ),
      );
      await lab.docker("h1", "network", "disconnect", id, "side");
    });

    await t.step("fixed addresses follow an update to another host", async () => {
      await deploy("h1");
      for (const from of ["app", "admin"]) {
        for (const to of ["10.214.7.2", "[fd00:214::53]"]) await reaches(from, to, "db-h1");
      }
    });

    await t.step("the exported file changes nothing", async () => {
      const { stdout, stderr } = await stack("diff", await lab.fleet("h1", "stack", "export", "n"));
      assert.equal(stdout.match(/: no change/g)?.length, 3, stdout + stderr);
    });

    await t.step("removing the stack leaves only the external network", async () => {
      await lab.fleet("h1", "stack", "rm", "--yes", "n");
      for (const host of ["h1", "h2"]) {
        await until(
          `no network on ${host}`,
          async () => !/n_/.test(await engine(host, "network", "ls")),
          40_000,
          200,
        );
      }
      await engine("h1", "network", "inspect", "edge");
    });

    await t.step("a node keeps a LAN in the subnet of ingress, which then moves", async () => {
      const ip = async (words: string) => (await h2.exec(["ip", ...words.split(" ")])).stdout;
      await until("no ingress on h2", async () => !/ fl-/.test(await ip("route")), 20_000, 100);
      await ip("addr add 10.232.1.2/24 dev eth0");
      await lab.fleet(
        "h1",
        ...["service", "create", "--detach", "--no-resolve-image", "--name", "late"],
        ...["--publish", "8325:80", "--constraint", "node.hostname==h1"],
        ...["--stop-grace-period", "0s", "busybox:latest", "sh", "-c", serve("late")],
      );
      await reaches("h1", "127.0.0.1:8325", "late");
      await until("h2 has refused", async () => {
        const health = JSON.stringify(await lab.get("h2", "/fleet/self/health"));
        return /would hide 10.232.1.0\/24.*fleet network renumber ingress/.test(health);
      });
      assert.doesNotMatch(await ip("route"), / fl-/);
      await lab.fleet("h1", "network", "renumber", "--yes", "ingress");
      for (const host of ["h1", "h2"]) await reaches(host, "127.0.0.1:8325", "late");
      await ip("addr del 10.232.1.2/24 dev eth0");
    });
  });
});
