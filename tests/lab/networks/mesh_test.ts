import assert from "node:assert/strict";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../support/network_image.ts";
import { until } from "../../support/until.ts";

const SERVE = "hostname >/www/index.html; exec httpd -f -p 80 -h /www";

/** A web server that answers with the client's address, as the task sees it. */
const WHO =
  `busybox mkdir -p /www/cgi-bin; printf '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n$REMOTE_ADDR"\n' >/www/cgi-bin/who; busybox chmod +x /www/cgi-bin/who; exec httpd -f -p 80 -h /www`;

/** A UDP server that answers with the name of its container. */
const ECHO =
  `socket(S,2,2,17); bind(S,pack("S n x12",2,9000)); while(defined($p=recv(S,$b,99,0))){send(S,$ENV{HOSTNAME},0,$p)}`;

/**
 * A web server that requires the PROXY header. It responds with three values from that header: the
 * client's address, the server's address and the server's port.
 */
const NGINX = "user root; daemon off; worker_processes 1; error_log /dev/null; pid /tmp/pid; " +
  "events {} http { access_log off; server { listen 80 proxy_protocol; location / " +
  '{ return 200 "$proxy_protocol_addr $proxy_protocol_server_addr $proxy_protocol_server_port\\n"; } } }';
const PROXIED =
  `busybox mkdir -p /var/lib/nginx /var/log/nginx; echo root:x:0:0::/:/bin/sh >/etc/passwd; echo root:x:0: >/etc/group; echo '${NGINX}' >/tmp/conf; exec nginx -c /tmp/conf`;

/** Runs a shell script on a host, outside any container. */
async function on(lab: FleetLab, host: string, script: string): Promise<string> {
  const { code, stdout, stderr } = await lab.host(host).exec(["sh", "-c", script]);
  assert.equal(code, 0, `${script} on ${host}: ${stdout}${stderr}`);
  return stdout;
}

/** A command that sends one datagram from the port `from`, and prints the answer if one comes. */
const steadyClient = (address: string, port: number, from: number): string =>
  `perl -MSocket -e 'socket(S,2,2,17); bind(S,sockaddr_in(${from},INADDR_ANY)); send(S,"x",0,sockaddr_in(${port},inet_aton("${address}"))); vec($r,fileno(S),1)=1; select($r,undef,undef,0.3) and recv(S,$b,99,0); print $b'`;

const distinct = (text: string) => new Set(text.split("\n").filter(Boolean));

Deno.test("published ports answer on every node", async (t) => {
  await withFleetLab("mesh", 3, async (lab) => {
    await lab.form();
    await loadNetworkImage(lab.lab.hosts, ["nginx"]);
    const addresses = ["127.0.0.1", ...lab.lab.hosts.map(({ address }) => address)];

    await t.step("every address answers from every node, wherever the task runs", async () => {
      await lab.docker(
        "h1",
        ...["service", "create", "--detach", "--no-resolve-image", "--name", "web"],
        ...["--replicas", "2", "--publish", "8080:80", "--publish", "9000", NETWORK_IMAGE],
        ...["sh", "-c", SERVE],
      );
      await lab.converged("web", 2);
      for (const { name } of lab.lab.hosts) {
        for (const address of addresses) {
          await until(`both tasks answer ${name} at ${address}`, async () => {
            const { stdout } = await lab.host(name).exec([
              ...["sh", "-c", `for i in 1 2 3 4; do curl -sS -m 5 http://${address}:8080/; done`],
            ]);
            return distinct(stdout).size === 2;
          });
        }
      }
      const ports = await lab.fleet("h1", "service", "ls", "--format", "{{.Ports}}");
      assert.equal(ports.trim(), "*:8080->80/tcp, *:30000->9000/tcp");
    });

    await t.step("two nodes that only the third hears agree on a floating address", async () => {
      const floating = lab.host("h1").address.replace(/\d+$/, "200");
      const holders = async () => {
        const shown = await Promise.all(["h2", "h3"].map((name) => on(lab, name, "ip -4 addr")));
        return shown.filter((text) => text.includes(`${floating}/32`)).length;
      };
      await lab.fleet("h1", "floating", "add", "--node", "h2", "--node", "h3", floating);
      await lab.lab.cut("h2", "h3");
      await until("both hold it, while h1 does not watch it", async () => await holders() === 2);
      await lab.fleet("h1", "floating", "add", "-d", floating);
      await until("one holds it", async () => await holders() === 1);
      await lab.lab.heal("h2", "h3");
      await lab.fleet("h1", "floating", "rm", floating);
    });

    await t.step("a port that is in use is refused, with its owner's name", async () => {
      const refused = async (port: string, sentence: RegExp) => {
        const { code, stderr } = await lab.tryDocker("h1", [
          ...["service", "create", "--detach", "--no-resolve-image", "--publish", port],
          NETWORK_IMAGE,
        ]);
        assert.notEqual(code, 0);
        assert.match(stderr, sentence);
      };
      await refused("8080:81", /port '8080' is already in use by service 'web'/);
      await refused("2377:80", /port '2377' is the managers' own/);
    });

    await t.step("a start-first rolling update fails no request", async () => {
      const stop = new AbortController();
      let [good, bad] = [0, 0];
      const load = lab.lab.hosts.map(async ({ name, address }) => {
        while (!stop.signal.aborted) {
          // The server closes each connection, so every request is balanced anew.
          const curl = "curl -sS -o /dev/null -m 30 --rate 50/s -w '%{http_code}\\n'";
          const ask = `${curl} 'http://${address}:8080/?[1-50]' 2>&1`;
          const { stdout } = await lab.host(name).exec(["sh", "-c", ask]);
          for (const line of stdout.trim().split("\n")) line === "200" ? good++ : bad++;
        }
      });
      // The health check ensures that a new task gets no requests until its server is listening.
      await lab.docker(
        "h1",
        ...["service", "update", "--detach=false", "--quiet", "--no-resolve-image", "--force"],
        ...["--update-order", "start-first", "--update-parallelism", "1"],
        // The server ignores SIGTERM. This is for the new tasks, which the next step replaces.
        ...["--stop-grace-period", "1s"],
        ...["--health-cmd", "curl -sf http://127.0.0.1/", "--health-interval", "300ms", "web"],
      );
      stop.abort();
      await Promise.all(load);
      assert.equal(bad, 0, `${good} good, ${bad} bad`);
      assert(good >= 100, `${good} requests`);
    });

    await t.step("a new node answers, and so does a node without tasks", async () => {
      await lab.docker(
        "h1",
        ...["service", "update", "--detach", "--constraint-add", "node.hostname==h3"],
        // These tasks stay for most of the test, and each check starts a program.
        ...["--health-interval", "2s", "web"],
      );
      await until(
        "all on h3",
        async () =>
          (await lab.containers("web")).every(({ host }) => host === "h3") &&
          (await lab.running("web")).length === 2,
      );
      await until("h1 is served from h3", async () => {
        const served = await on(
          lab,
          "h1",
          "for i in 1 2 3 4; do curl -s -m 5 http://127.0.0.1:8080/; done",
        );
        return distinct(served).size === 2;
      });
    });

    await t.step(
      "containers on other networks get answers from every node, their own included",
      async () => {
        await lab.fleet("h1", "network", "create", "-d", "overlay", "--attachable", "beside");
        const urls = lab.lab.hosts.map(({ address }) => `http://${address}:8080/`);
        const ask = `for url in ${urls.join(" ")}; do curl -sS -m 10 $url; done`;
        const own = ["--rm", NETWORK_IMAGE, "sh", "-c", ask];
        for (
          const { stdout, stderr } of [
            await lab.lab.host("h1").docker(["run", ...own]),
            await lab.tryDocker("h1", ["run", "--network", "beside", ...own]),
          ]
        ) assert.match(stdout, /^(\w+\n){3}$/, stderr);
        await until(
          "no task is on the network",
          async () => (await lab.try("h1", "network", "rm", "beside")).code === 0,
        );
      },
    );

    await t.step(
      "docker stack deploy connects services by name and publishes ports, and rm removes the networks",
      async () => {
        const file = `version: "3.8"
services:
  db:
    image: ${NETWORK_IMAGE}
    command: sh -c "echo data >/www/index.html; exec httpd -f -p 5432 -h /www"
    networks: [back]
    stop_grace_period: 1s
  app:
    image: ${NETWORK_IMAGE}
    command: sh -c "while ! curl -sf -m 2 http://db:5432/ >/www/index.html; do sleep 0.2; done; exec httpd -f -p 80 -h /www"
    networks: [back, default]
    ports: ["8081:80"]
    stop_grace_period: 1s
    deploy: {replicas: 2}
networks:
  back: {}
`;
        const deployed = await lab.tryDocker(
          "h1",
          ["stack", "deploy", "--resolve-image", "never", "-c", "-", "shop"],
          file,
        );
        assert.equal(deployed.code, 0, deployed.stderr);
        await until(
          "the app serves what the database has",
          async () =>
            (await lab.host("h2").exec(["curl", "-s", "-m", "2", "http://127.0.0.1:8081/"]))
              .stdout ===
              "data\n",
        );
        await until(
          "both replicas",
          async () => /shop_app .*2\/2/.test(await lab.docker("h1", "stack", "services", "shop")),
        );
        assert.match(await lab.docker("h1", "network", "ls"), /shop_back\s+overlay\s+swarm/);
        await lab.docker("h1", "stack", "rm", "shop");
        await until(
          "the stack's networks are gone",
          async () => !/shop/.test(await lab.docker("h1", "network", "ls")),
        );
      },
    );

    await t.step("datagrams are balanced, and never sent to a removed task", async () => {
      await lab.fleet(
        "h1",
        ...["service", "create", "--name", "echo", "--replicas", "2", "--publish", "9100:9000/udp"],
        ...["--stop-grace-period", "0s", "--no-resolve-image", NETWORK_IMAGE, "perl", "-e", ECHO],
      );
      const ask = (host: string, port: number) =>
        lab.host("h1").exec([
          "perl",
          "-e",
          `alarm 5; socket(S,2,2,17); bind(S,pack("S n x12",2,${port})); send(S,"x",0,pack("S n C4 x8",2,9100,${
            lab.host(host).address.replaceAll(".", ",")
          })); recv(S,$b,99,0); print $b`,
        ]).then(({ stdout }) => stdout);
      const seen = new Set<string>();
      await until("both tasks answer on every node", async () => {
        for (const { name } of lab.lab.hosts) seen.add(await ask(name, 0));
        seen.delete("");
        return seen.size === 2;
      });
      // The kernel sends all datagrams from one client source port to the same task. Find a source
      // port for each of the two tasks. Then remove one task, and check that its traffic fails over
      // to the other task.
      const ports = new Map<string, number>();
      for (let port = 5001; port < 5020 && ports.size < 2; port++) {
        const task = await ask("h2", port);
        if (task !== "") ports.set(task, port);
      }
      const [one, other] = [...ports.values()];
      assert(one && other, [...ports.keys()].join());
      await lab.fleet("h1", "service", "scale", "echo=1");
      await until("the remaining task answers at both ports", async () => {
        const after = [await ask("h2", one), await ask("h2", other)];
        return after[0] !== "" && after[0] === after[1];
      });
    });

    await t.step("a UDP client that keeps its source port is answered after a gap", async () => {
      const ask = (): Promise<string> =>
        on(lab, "h1", steadyClient(lab.host("h2").address, 9100, 5100));
      await lab.fleet("h1", "service", "scale", "echo=0");
      await until("no task answers", async () => await ask() === "");
      await until("the kernel has an untranslated entry", async () => {
        await ask();
        const listed = await on(lab, "h2", "conntrack -L -p udp --sport 5100");
        return listed.includes(`src=${lab.host("h2").address}`);
      });
      await lab.fleet("h1", "service", "scale", "--detach", "echo=1");
      await until("the new task answers", async () => await ask() !== "", 25_000);
    });

    await t.step("20,000 ports are one rule, and Docker's API shows each of them", async () => {
      await lab.fleet(
        "h1",
        ...["service", "update", "--detach", "--publish-rm", "9000/udp"],
        ...["--publish-add", "9000-28999:9000-28999/udp", "echo"],
      );
      await until(
        "the range answers",
        async () => await on(lab, "h1", steadyClient(lab.host("h2").address, 9000, 5100)) !== "",
      );
      assert((await on(lab, "h2", "nft list table ip fleet")).length < 10_000);
      const { Endpoint } = await lab.get<{ Endpoint: { Ports: unknown[] } }>(
        "h1",
        "/services/echo",
      );
      assert.equal(Endpoint.Ports.length, 20_000);
      await lab.fleet("h1", "service", "rm", "echo");
    });

    await t.step(
      "source=node-local: only tasks of the node answer, and they see the client's address",
      async () => {
        await lab.fleet(
          "h1",
          ...["service", "create", "--name", "near", "--constraint", "node.hostname==h2"],
          ...["--publish", "published=8082,target=80,source=node-local", "--no-resolve-image"],
          ...[NETWORK_IMAGE, "sh", "-c", WHO],
        );
        const shown = async (host: string) =>
          (await lab.host("h1").exec([
            ...["curl", "-s", "-m", "3", `http://${lab.host(host).address}:8082/cgi-bin/who`],
          ])).stdout;
        // The server shows IPv4 addresses in IPv6 form.
        const seen = `[::ffff:${lab.host("h1").address}]`;
        await until("the task sees h1", async () => await shown("h2") === seen);
        assert.equal(await shown("h3"), "");
        const [port] = (JSON.parse(await lab.fleet("h1", "service", "inspect", "near")) as {
          Endpoint: { Ports: { Source?: string }[] };
        }[])[0]!.Endpoint.Ports;
        assert.equal(port?.Source, "node-local");
      },
    );

    await t.step("source=preserve: any node answers, and the task sees the client", async () => {
      await lab.fleet(
        "h1",
        ...["service", "create", "--name", "kept", "--constraint", "node.hostname==h2"],
        ...["--publish", "published=8083,target=80,source=preserve", "--no-resolve-image"],
        ...[NETWORK_IMAGE, "sh", "-c", WHO],
      );
      for (const client of ["h1", "h3"]) {
        for (const { name, address } of lab.lab.hosts) {
          if (name === client) continue;
          const ask = ["curl", "-s", "-m", "3", `http://${address}:8083/cgi-bin/who`];
          const seen = `[::ffff:${lab.host(client).address}]`;
          await until(
            `${client} at ${name} is seen as itself`,
            async () => (await lab.host(client).exec(ask)).stdout === seen,
          );
        }
      }
      await lab.fleet("h1", "service", "rm", "kept");
    });

    // An IPv6 address for each host, besides its link-local one.
    const six = new Map(lab.lab.hosts.map(({ name }, i) => [name, `fd00:f1ee::${i + 1}`]));
    await t.step("every node answers over IPv6 as well, whoever runs the task", async () => {
      for (const [name, address] of six) {
        await on(lab, name, `ip -6 addr add ${address}/64 dev eth0 nodad`);
      }
      for (const { name } of lab.lab.hosts) {
        for (const address of ["::1", ...six.values()]) {
          const url = `http://[${address}]:8080/`;
          await until(`both tasks answer ${name} at ${url}`, async () => {
            const asked = await lab.host(name).exec([
              ...["sh", "-c", `for i in 1 2 3 4; do curl -sS -g -m 5 '${url}'; done`],
            ]);
            return asked.code === 0 && distinct(asked.stdout).size === 2;
          });
        }
      }
    });

    await t.step("datagrams over IPv6 are answered from the address that was asked", async () => {
      await lab.fleet(
        "h1",
        ...["service", "create", "--detach", "--name", "echo6", "--replicas", "2"],
        ...["--constraint", "node.hostname!=h1", "--publish", "53:9000/udp"],
        ...["--stop-grace-period", "0s", "--no-resolve-image", NETWORK_IMAGE, "perl", "-e", ECHO],
      );
      const tasksAt = async (address: string) => {
        // Connect the socket, so that it only accepts replies from the address that it sent to.
        const ask =
          `alarm 2; socket(S,10,2,17); connect(S,pack("S n N a16 N",10,53,0,Socket::inet_pton(10,"${address}"),0)); send(S,"x",0); recv(S,$b,99,0); print "$b\n"`;
        const { stdout } = await lab.host("h1").exec([
          ...["sh", "-c", `for i in 1 2 3 4; do perl -MSocket -e '${ask}'; done`],
        ]);
        return distinct(stdout).size;
      };
      for (const address of ["::1", six.get("h1")!]) {
        await until(
          `both tasks answer h1 at ${address}`,
          async () => await tasksAt(address) === 2,
        );
      }
      // Forge a datagram that appears to come from the published port itself. If a task received
      // it, the task would reply to that port, and two tasks could answer each other endlessly.
      const forged =
        `socket(S,10,3,17); setsockopt(S,41,7,pack("i",6)); bind(S,pack("S n N a16 N",10,0,0,Socket::inet_pton(10,"::1"),0)); send(S,pack("n4",53,53,9,0)."x",0,pack("S n N a16 N",10,0,0,Socket::inet_pton(10,"::1"),0)) or die $!`;
      const received = async () =>
        Number(await on(lab, "h1", "awk '/^Udp6InDatagrams/ { print $2 }' /proc/net/snmp6"));
      const before = await received();
      await on(lab, "h1", `perl -MSocket -e '${forged}'`);
      // If the forged datagram had started a loop, the tasks would exchange thousands of datagrams
      // while the following requests run.
      assert.equal(await tasksAt("::1"), 2);
      const heard = await received() - before;
      assert(heard > 0 && heard < 50, `${heard} datagrams`);
      await lab.fleet("h1", "service", "rm", "echo6");
    });

    await t.step(
      "source=proxy: a real server learns the client's address, over IPv4 and IPv6",
      async () => {
        await lab.fleet(
          "h1",
          ...["service", "create", "--name", "told", "--constraint", "node.hostname==h2"],
          ...["--publish", "published=8084,target=80,source=proxy", "--no-resolve-image"],
          ...[NETWORK_IMAGE, "sh", "-c", PROXIED],
        );
        for (const { name, address } of lab.lab.hosts) {
          const ways = [
            [lab.host("h1").address, address],
            ["127.0.0.1", "127.0.0.1"],
            [six.get("h1")!, six.get(name)!],
          ];
          for (const [client, asked] of ways) {
            const host = asked === "127.0.0.1" ? name : "h1";
            // When a node connects to its own address, that address is also the source address.
            const seen = host === name && asked !== "127.0.0.1" ? asked : client;
            const url = `http://${asked!.includes(":") ? `[${asked}]` : asked}:8084/`;
            await until(`${host} at ${url} is seen as ${seen}`, async () => {
              const { stdout } = await lab.host(host).exec(["curl", "-s", "-g", "-m", "5", url]);
              return stdout === `${seen} ${asked} 8084\n`;
            });
          }
        }
        const [port] = (JSON.parse(await lab.fleet("h1", "service", "inspect", "told")) as {
          Endpoint: { Ports: { Source?: string }[] };
        }[])[0]!.Endpoint.Ports;
        assert.equal(port?.Source, "proxy");
        await lab.fleet("h1", "service", "rm", "told");
        await until("the port is closed again", async () => {
          const asked = await lab.host("h1").exec([
            "curl",
            "-s",
            "-m",
            "5",
            "http://127.0.0.1:8084/",
          ]);
          return asked.code === 7;
        });
      },
    );

    await t.step(
      "a port that another program uses is left to it, and doctor names the program",
      async () => {
        await on(lab, "h2", "busybox httpd -p 8099 -h /proc/self/fdinfo");
        await lab.fleet(
          "h1",
          ...["service", "create", "--detach", "--name", "other", "--no-resolve-image"],
          ...["--constraint", "node.hostname==h2", "--publish", "8099:80", NETWORK_IMAGE],
          ...["sh", "-c", SERVE],
        );
        await until(
          "the task is refused with the program's name",
          async () =>
            (await lab.tasks("other")).some(({ Status }) =>
              /port 8099\/tcp of service other is in use by busybox \(pid \d+\)/.test(
                Status.Err ?? "",
              )
            ),
        );
        await lab.fleet(
          "h1",
          ...["service", "update", "--detach", "--constraint-rm", "node.hostname==h2"],
          ...["--constraint-add", "node.hostname==h3", "other"],
        );
        await lab.converged("other", 1);
        await on(
          lab,
          "h1",
          "curl -sf -m 5 --retry 30 --retry-delay 1 --retry-connrefused http://127.0.0.1:8099/",
        );
        await until("doctor knows which port, where and why", async () => {
          const { code, stdout } = await lab.try("h1", "doctor", "ingress");
          return code === 1 && /h1 .*ok/.test(stdout) &&
            /h2 8099\/tcp \(other\): port 8099\/tcp .* in use by busybox/.test(stdout) &&
            /h3 8082\/tcp \(near\): no task of near runs on this node/.test(stdout);
        });
        await lab.fleet("h1", "service", "rm", "other", "near");
      },
    );

    await t.step(
      "a port moves between mode=host and the mesh, and from service to service",
      async () => {
        const answers = (host: string, name: string) =>
          until(`${name} answers ${host} at 8098`, async () => {
            const { stdout } = await lab.host(host).exec([
              "curl",
              "-s",
              "-m",
              "2",
              "127.0.0.1:8098",
            ]);
            return stdout.trim() === name;
          });
        const create = async (name: string, ...flags: string[]) => {
          await lab.docker(
            "h1",
            ...["service", "create", "--detach", "--name", name, "--no-resolve-image"],
            ...["--stop-grace-period", "1s", "--update-monitor", "1s", ...flags],
            ...["--constraint", "node.hostname==h2", "--hostname", name, NETWORK_IMAGE],
            ...["sh", "-c", SERVE],
          );
          await lab.converged(name, 1);
        };
        const update = async (name: string, ...flags: string[]) => {
          await lab.docker("h1", "service", "update", "--detach=false", "-q", ...flags, name);
        };
        const [host, mesh] = ["mode=host,published=8098,target=80", "published=8098,target=80"];
        // Docker's client identifies the port to remove by its target port and mode.
        const notHost = ["--publish-rm", "mode=host,target=80"];
        await create("mover", "--publish", host);
        await answers("h2", "mover");
        await update("mover", ...notHost, "--publish-add", mesh);
        await answers("h1", "mover");
        await update("mover", "--publish-rm", "80", "--publish-add", host);
        await answers("h2", "mover");
        await create("taker");
        await Promise.all([
          update("mover", ...notHost),
          update("taker", "--publish-add", host),
        ]);
        await answers("h2", "taker");
        for (const name of ["mover", "taker"]) {
          const failed = (await lab.tasks(name)).filter(({ Status }) =>
            ["failed", "rejected"].includes(Status.State)
          );
          assert.deepEqual(failed.map(({ Status }) => Status.Err), []);
        }
        await lab.fleet("h1", "service", "rm", "mover", "taker");
      },
    );

    await t.step("a port is closed when no service publishes it any more", async () => {
      await lab.fleet("h1", "service", "rm", "web");
      await until(
        "closed",
        async () =>
          (await lab.host("h2").exec(["curl", "-s", "-m", "2", "http://127.0.0.1:8080/"])).code !==
            0,
      );
    });

    await t.step("nodes that leave keep no rules and no devices", async () => {
      const left = (name: string) =>
        lab.host(name).exec([
          ...["sh", "-c"],
          "nft list tables | grep fleet; ip -o link | grep ' fl'; iptables -S | grep fl-",
        ]);
      await lab.docker(
        "h1",
        ...["service", "create", "--detach", "--no-resolve-image", "--name", "last"],
        ...["--stop-grace-period", "1s"],
        ...["--mode", "global", "--publish", "8080:80", NETWORK_IMAGE, "sleep", "100000"],
      );
      for (const { name } of lab.lab.hosts) {
        await until(
          `the mesh is on ${name}`,
          async () => /inet fleet[^]*FORWARD -o fl-\d+\+ .*DNAT/.test((await left(name)).stdout),
        );
      }
      for (const { name } of [...lab.lab.hosts].reverse()) {
        await lab.fleet(name, "leave", "--force");
      }
      for (const { name } of lab.lab.hosts) {
        await until(
          `nothing is left on ${name}`,
          async () => (await left(name)).stdout === "",
          60_000,
        );
      }
    });
  });
});
