import assert from "node:assert/strict";
import { killTree } from "@/src/adapters/lab_hosts/process.ts";
import { type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { type Sample, sample } from "../support/balance_watch.ts";
import { networkDifferences } from "../support/network_oracle.ts";
import { create, inside, insideMust, names, patiently } from "../support/in_services.ts";
import { crowds, stopsAndStarts } from "../support/own_containers.ts";
import { loadNetworkImage, NETWORK_IMAGE } from "../support/network_image.ts";
import { until } from "../../support/until.ts";
import { readMac, setMac } from "../support/container_mac.ts";

const HOSTS = ["h1", "h2", "h3"];
const ASK = "curl -sS -m 5 http://web/";
const SERVE = "hostname >/www/index.html; exec httpd -f -p 80 -h /www";

/**
 * The devices, forwarding entries and neighbours of a host's overlay networks, as the kernel lists
 * them.
 */
async function kernelState(lab: FleetLab, host: string) {
  const json = async <T>(...argv: string[]) => {
    const { stdout } = await lab.host(host).exec(argv);
    return (stdout.trim() === "" ? [] : JSON.parse(stdout)) as T[];
  };
  const links = await json<{ ifname: string }>("ip", "-j", "link", "show");
  const fdb = await json<{ mac: string; ifname: string; dst?: string }>("bridge", "-j", "fdb");
  const neighbours = await json<{ dst: string; dev: string }>(
    ..."ip -j -4 neigh show nud permanent".split(" "),
  );
  const vxlan = /^flx-/;
  return {
    devices: links.map(({ ifname }) => ifname).filter((name) => /^flx?-\d+$/.test(name)).sort(),
    forwarding: fdb.filter(({ ifname, dst }) => vxlan.test(ifname ?? "") && dst)
      .map(({ mac, dst }) => `${mac} ${dst}`).sort(),
    neighbours: neighbours.filter(({ dev }) => vxlan.test(dev ?? "")).map(({ dst }) => dst).sort(),
  };
}

Deno.test("overlay networks connect containers of several hosts", async (t) => {
  await withFleetLab("overlay", 3, async (lab) => {
    await lab.form();
    await loadNetworkImage(lab.lab.hosts);

    await t.step("services on three hosts find and reach one another by name", async () => {
      const subnet = ["--subnet", "10.0.1.0/24"];
      await lab.docker(
        "h1",
        "network",
        "create",
        "-d",
        "overlay",
        "--attachable",
        ...subnet,
        "back",
      );
      await create(lab, "web", ["back"], ["--replicas", "3"], ["sh", "-c", SERVE]);
      await create(lab, "client", ["back"], ["--mode", "global"], ["sleep", "100000"]);
      await lab.converged("web", 3);
      await lab.converged("client", 3);
      for (const host of HOSTS) {
        let all: string[] = [];
        await until(`${host} knows all tasks`, async () => {
          all = names((await inside(lab, "client", host, "getent ahosts tasks.web")).stdout);
          return all.length === 3;
        });
        const [vip] = names(await insideMust(lab, "client", host, "getent hosts web"));
        assert(vip && !all.includes(vip));
        await until("every task has its turn", async () => {
          const ask = "for i in 1 2 3 4 5 6; do curl -sS -m 5 http://web/; done";
          return names((await inside(lab, "client", host, ask)).stdout).length === 3;
        });
        for (const address of all) {
          await insideMust(lab, "client", host, `ping -c1 -W3 -s 1400 ${address} >/dev/null`);
        }
        assert.match(await insideMust(lab, "client", host, `nslookup ${vip}`), /web/);
        // `addr_assign_type` must be 3 ("set by a program"), because udev leaves such MAC addresses
        // alone.
        const assigned = ["sh", "-c", "cat /sys/class/net/flx-*/addr_assign_type | sort -u"];
        assert.equal((await lab.host(host).exec(assigned)).stdout.trim(), "3");
      }
    });

    await t.step("a task is found by its own hostname and its container's short id", async () => {
      const hostname = ["--hostname", "{{.Service.Name}}-{{.Node.Hostname}}"];
      await create(lab, "named", ["back"], ["--mode", "global", ...hostname], ["sleep", "100000"]);
      await lab.converged("named", HOSTS.length);
      for (const { host, id } of await lab.containers("named")) {
        const name = `named-${host}`;
        assert.equal((await insideMust(lab, "named", host, "hostname")).trim(), name);
        for (const from of HOSTS) {
          const ask = `getent ahostsv4 ${name}; getent ahostsv4 ${id.slice(0, 12)}`;
          let found: string[] = [];
          await until(
            `${name} is known on ${from}`,
            async () => {
              found = names((await inside(lab, "client", from, ask)).stdout);
              return found.length === 1;
            },
            60_000,
            50,
          );
          const own = await insideMust(lab, "named", host, "ip -4 -o address show");
          assert(own.includes(` ${found[0]}/24 `), `${name}: ${found} is not in ${own}`);
        }
      }
      await lab.fleet("h1", "service", "rm", "named");
    });

    await t.step("large transfers arrive whole, in packets of full size", async () => {
      await create(
        lab,
        "big",
        ["back"],
        ["--constraint", "node.hostname==h2"],
        [
          "sh",
          "-c",
          "dd if=/dev/urandom of=/www/big bs=1M count=100; cd /www; md5sum big >sum; " +
          "exec httpd -f -p 80 -h /www",
        ],
      );
      await lab.converged("big", 1);
      const sums = await insideMust(
        lab,
        "client",
        "h1",
        "i=0; until curl -sf -m 5 http://big/sum; do i=$((i+1)); [ $i -lt 300 ] || exit 1; sleep 0.2; done; " +
          "curl -sS -m 180 http://big/big | md5sum",
      );
      const [expected, seen] = sums.split("\n").map((line) => line.split(" ")[0]);
      assert.equal(seen, expected);
    });

    await t.step("datagrams that fill a packet arrive whole", async () => {
      const program = async (host: string, ...args: string[]) => {
        const { id } = (await lab.containers("client")).find((found) => found.host === host)!;
        const inspect = '{{.State.Pid}} {{(index .NetworkSettings.Networks "back").IPAddress}}';
        const said = await lab.host(host).docker(["inspect", id, "--format", inspect]);
        const [pid, address] = said.stdout.trim().split(" ");
        // Run this machine's Deno in the container's network namespace.
        const enter = ["-t", String(lab.host(host).pid("dockerd")), "-m", "-p", "-n"];
        const child = new Deno.Command("nsenter", {
          args: [...enter, "nsenter", "-t", pid!, "-n", Deno.execPath(), "eval", ...args],
          stdin: "null",
          stdout: "piped",
        }).spawn();
        return { child, address: address! };
      };
      const port = 7000;
      const listen =
        `const socket = Deno.listenDatagram({ transport: "udp", hostname: "0.0.0.0", port: ${port} });
        console.log("listening"); console.log((await socket.receive())[0].length); Deno.exit();`;
      const { child: receiver, address } = await program("h2", "--unstable-net", listen);
      const output = receiver.stdout.pipeThrough(new TextDecoderStream()).getReader();
      assert.match((await output.read()).value ?? "", /listening/);
      // The largest datagram: the interface's MTU of 1,500 bytes, minus 50 for VXLAN and 28 for IP
      // and UDP.
      const send =
        `const socket = Deno.listenDatagram({ transport: "udp", hostname: "0.0.0.0", port: 0 });
        const to = { transport: "udp", hostname: "${address}", port: ${port} };
        setInterval(() => socket.send(new Uint8Array(1422), to), 200);`;
      const { child: sender } = await program("h1", "--unstable-net", send);
      try {
        assert.equal((await output.read()).value?.trim(), "1422");
      } finally {
        killTree(sender.pid);
        killTree(receiver.pid);
        await Promise.all([sender.output(), receiver.status]);
        await output.cancel();
      }
    });

    await t.step("every node's name server removes a dead task within a second", async () => {
      const deaths = 5;
      const only = ["--restart-condition", "none", "--replicas", String(deaths)];
      await create(lab, "mortal", ["back"], only, ["sleep", "100000"]);
      await lab.converged("mortal", deaths);
      const seen = new Map<string, Sample>();
      const watchers: Deno.ChildProcess[] = [];
      const times: number[] = [];
      try {
        for (const host of HOSTS) {
          const of = {
            network: "back",
            service: "mortal",
            what: "names",
            asker: "client",
          } as const;
          watchers.push(await sample(lab, host, of, (found) => seen.set(host, found)));
        }
        const known = (count: number) => () =>
          seen.size === HOSTS.length &&
          [...seen.values()].every(({ addresses }) => addresses.length === count);
        await until("all names on every host", known(deaths), 60_000, 10);
        for (const [i, { host, id }] of (await lab.containers("mortal")).entries()) {
          await lab.host(host).docker(["kill", id]);
          await until("one name less on every host", known(deaths - i - 1), 60_000, 10);
          const heard = Math.max(...[...seen.values()].map(({ at }) => at));
          const inspect = ["inspect", "--format", "{{.State.FinishedAt}}", id];
          times.push(heard - Date.parse((await lab.host(host).docker(inspect)).stdout.trim()));
        }
      } finally {
        for (const watcher of watchers) {
          killTree(watcher.pid);
          await watcher.status;
        }
      }
      await lab.fleet("h1", "service", "rm", "mortal");
      // Use the median, because the machine may have been busy during one of the measurements.
      const typical = times.toSorted((a, b) => a - b)[Math.floor(deaths / 2)]!;
      assert(typical < 1_000, `${times.map((ms) => ms.toFixed(0)).join(", ")} ms`);
    });

    await t.step("name servers remove the tasks that a smaller service no longer has", async () => {
      await lab.fleet("h1", "service", "scale", "--detach", "web=2");
      await until(
        "two names on every host",
        async () => {
          const counts = await Promise.all(
            HOSTS.map(async (host) =>
              names(await insideMust(lab, "client", host, "getent ahosts tasks.web")).length
            ),
          );
          return counts.every((count) => count === 2);
        },
        60_000,
        50,
      );
    });

    await t.step("equal names on two networks stay separate", async () => {
      await lab.docker("h1", "network", "create", "-d", "overlay", "--internal", "other");
      await create(lab, "lone", ["other"], ["--constraint", "node.hostname==h1"], [
        "sleep",
        "9999",
      ]);
      await create(lab, "spy", ["name=other,alias=web"], [
        ...["--constraint", "node.hostname==h3"],
      ], ["sh", "-c", SERVE]);
      await lab.converged("lone", 1);
      await lab.converged("spy", 1);
      const spy = (await insideMust(lab, "spy", "h3", "hostname")).trim();
      assert.equal(await insideMust(lab, "lone", "h1", "curl -sS -m 5 http://web/"), spy);
      assert.notEqual(await insideMust(lab, "client", "h1", "curl -sS -m 5 http://web/"), spy);
      assert.notEqual((await inside(lab, "client", "h1", "getent hosts spy")).code, 0);
      const [task] = names(await insideMust(lab, "client", "h1", "getent ahosts tasks.web"));
      assert.notEqual((await inside(lab, "lone", "h1", `curl -sS -m 2 http://${task}/`)).code, 0);
    });

    await t.step(
      "containers cannot reach the managers, nor leave internal networks",
      async () => {
        const manager = lab.host("h1").address;
        assert.notEqual(
          (await inside(lab, "client", "h1", `nc -w 2 ${manager} 2377 </dev/null`)).code,
          0,
        );
        assert.notEqual(
          (await inside(lab, "client", "h2", `nc -w 2 ${manager} 2377 </dev/null`)).code,
          0,
        );
        assert.notEqual((await inside(lab, "lone", "h1", `ping -c1 -W1 ${manager}`)).code, 0);
        await insideMust(lab, "client", "h1", `ping -c1 -W2 ${manager}`);
      },
    );

    await t.step("a container outside services gets an address, and returns it", async () => {
      // Test on a manager (h1) and on a worker (h3). A worker must ask a manager for the address.
      for (const host of ["h1", "h3"]) {
        const said = await lab.docker(
          host,
          ...["run", "--rm", "--name", "guest", "--network", "back", NETWORK_IMAGE],
          ...["sh", "-c", `${patiently("getent hosts guest")}; ${patiently(ASK)}`],
        );
        assert.match(said, /guest/);
      }
      assert.match(await lab.docker("h3", "network", "ls"), / back +overlay +swarm/);
      const inspect = ["network", "inspect", "-f", "{{.Driver}} {{len .Containers}}", "back"];
      assert.match(await lab.docker("h3", ...inspect), /^overlay [1-9]/);
      // The `--dns` server is used only for names outside the cluster, so `web` resolves even
      // though 192.0.2.53 never answers.
      const own = ["run", "--rm", "--name", "guest", "--network", "back", "--dns", "192.0.2.53"];
      const look = ["sh", "-c", patiently("getent hosts web")];
      assert.match(await lab.docker("h3", ...own, NETWORK_IMAGE, ...look), /web/);
      const local = ["run", "--rm", "--network", "own", NETWORK_IMAGE, "true"];
      await lab.docker("h3", "network", "create", "own");
      await lab.docker("h3", ...local);
      const hidden = await lab.tryDocker("h3", [
        ...local.slice(0, 3),
        "other",
        NETWORK_IMAGE,
        "true",
      ]);
      assert.match(hidden.stderr, /network other not manually attachable/);
      await until("no attachment is left", async () => {
        const tasks = await lab.attachments();
        return !tasks.some(({ Name }) => Name === "guest");
      });
      const { code, stderr } = await lab.tryDocker("h1", [
        ...["run", "--rm", "--network", "other", NETWORK_IMAGE, "true"],
      ]);
      assert.notEqual(code, 0);
      assert.match(stderr, /network other not manually attachable/);
    });

    await t.step(
      "a stopped container releases its address, and gets it back",
      () => stopsAndStarts(lab, HOSTS),
    );

    await t.step(
      "a full network is reported, and tasks start when there is room",
      () => crowds(lab),
    );

    await t.step(
      "a running container can be connected and disconnected",
      async () => {
        // Docker sets a container's resolver when it creates the container. So a container that is
        // connected later gets an address and reaches other containers, but cannot resolve the
        // cluster's names.
        const [vip] = names(await insideMust(lab, "client", "h1", "getent hosts web"));
        await lab.docker("h3", "run", "-d", "--name", "late", NETWORK_IMAGE);
        await lab.docker("h3", "network", "connect", "--ip", "10.0.1.200", "back", "late");
        const said = await lab.docker(
          "h3",
          "exec",
          "late",
          "sh",
          "-c",
          `ip -4 address; ${patiently(`curl -sS -m 5 http://${vip}/`)}`,
        );
        assert.match(said, /10\.0\.1\.200\/24/);
        await insideMust(lab, "client", "h2", "ping -c1 -W2 10.0.1.200");
        const twice = await lab.tryDocker("h1", [
          ...["run", "--rm", "--network", "back", "--ip", "10.0.1.200", NETWORK_IMAGE, "true"],
        ]);
        assert.match(twice.stderr, /Address already in use/);
        await lab.docker("h3", "network", "disconnect", "back", "late");
        await until("the container's address is free", async () => {
          const tasks = await lab.attachments();
          return !tasks.some(({ Name }) => Name === "late");
        });
        await lab.docker("h3", "rm", "-f", "late");
      },
    );

    let wrong: string[] = [];
    /**
     * Waits until the networks have the expected state. Ignores the network named "other": on that
     * network, the name `web` is an alias of a different service, and the comparison cannot handle
     * aliases.
     */
    const asItShouldBe = () =>
      until(
        "everything is as it should be",
        async () => {
          wrong = (await networkDifferences(lab, HOSTS)).filter((line) => !/on other: /.test(line));
          return wrong.length === 0;
        },
        60_000,
        250,
      ).catch((error) => assert.fail(`${error}: ${wrong.join("; ")}`));

    await t.step("parts that somebody deletes by hand are restored", async () => {
      // Wait until every node knows that the last container is gone.
      await asItShouldBe();
      const before = await kernelState(lab, "h2");
      const device = before.devices.find((name) => name.startsWith("flx-"))!;
      // A pass that is under way fails, and the next one has no earlier state to compare with.
      await until("a repair is in the log", async () => {
        await lab.host("h2").exec(["sh", "-c", `ip link del ${device}; nft delete table ip fleet`]);
        await until(
          "the same state again",
          async () => JSON.stringify(await kernelState(lab, "h2")) === JSON.stringify(before),
          60_000,
          200,
        );
        await insideMust(lab, "client", "h2", "curl -sS -m 5 http://web/");
        return /had been changed; repaired/.test(await lab.host("h2").log("agent"));
      }, 180_000);
    });

    /**
     * Replaces the veth pair of the host's `client` container, without telling fleet. Returns the
     * container's address. Engine 28 gives the new pair a random MAC address, which only a running
     * agent corrects; `keepMac` does that instead.
     */
    const replug = async (host: string, { keepMac = false } = {}): Promise<string> => {
      const { id } = (await lab.containers("client")).find((found) => found.host === host)!;
      const docker = async (...args: string[]) => {
        const { code, stdout, stderr } = await lab.host(host).docker(args);
        assert.equal(code, 0, stderr);
        return stdout.trim();
      };
      const format = "{{.NetworkSettings.Networks.back.IPAddress}}";
      const address = await docker("inspect", "--format", format, id);
      const pid = Number(await docker("inspect", "--format", "{{.State.Pid}}", id));
      const mac = keepMac && await readMac(lab.host(host), { pid, address });
      await docker("network", "disconnect", "back", id);
      // On a busy machine, the agent can connect the container first.
      await docker("network", "connect", "--ip", address, "back", id)
        .catch((error) => assert.match(error.message, /already exists in network/));
      if (mac) await setMac(lab.host(host), { pid, address }, mac);
      return address;
    };
    const ping = async (address: string) =>
      (await inside(lab, "client", "h1", `ping -c1 -W1 ${address} >/dev/null`)).code === 0;

    await t.step("a task with a new veth pair is reached without an audit", async () => {
      // fleet compares the kernel's state with the desired state every 10 s, and the last such
      // audit has just run. A repair within 6 s therefore proves that the agent noticed the new
      // veth pair without waiting for the next audit.
      const from = performance.now();
      const address = await replug("h2");
      await until("the container answers", () => ping(address), 60_000, 50);
      const tookMs = performance.now() - from;
      assert(tookMs < 6_000, `${tookMs} ms`);
    });

    await t.step(
      "networks work without the agent, and survive its restart",
      async () => {
        const before = await kernelState(lab, "h3");
        const [vip] = names(await insideMust(lab, "client", "h3", "getent hosts web"));
        // A killed agent would lose its tasks after 15 s, which a busy machine needs for this step.
        await lab.host("h3").stop("agent");
        // Only name resolution needs the agent. Addresses and load balancing work without it.
        await insideMust(lab, "client", "h3", `curl -sS -m 5 http://${vip}/`);
        const oldTable = async (verb: string) =>
          (await lab.host("h3").exec(["nft", verb, "table", "netdev", "fleet"])).code === 0;
        assert(await oldTable("add"));
        const address = await replug("h3", { keepMac: true });
        await until("the task with another cable is reached", () => ping(address), 60_000, 50);
        await lab.host("h3").startAgent();
        await until("an older version's table is gone", async () => !await oldTable("list"));
        await until("ready again", async () =>
          /h3 Ready/.test(
            await lab.fleet("h1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}"),
          ));
        await lab.fleet("h1", "service", "scale", "--detach", "web=3");
        await lab.converged("web", 3);
        await until("h3 has the same devices", async () => {
          const { devices } = await kernelState(lab, "h3");
          return devices.join() === before.devices.join();
        });
      },
    );

    await t.step(
      "networks and the engine's own ports survive its restart",
      async () => {
        const h2 = lab.host("h2");
        const flags = ["--name", "plain", "--restart", "always", "-p", "9090:80"];
        await h2.docker(["run", "-d", ...flags, NETWORK_IMAGE, "sh", "-c", SERVE]);
        const plain = async () => {
          const ask = ["curl", "-sf", "-m", "3", `http://${h2.address}:9090/`];
          return (await lab.host("h1").exec(ask)).code === 0;
        };
        await until("the engine's own port answers", plain);
        const always = ["run", "-d", "--name", "always", "--restart", "always"];
        await lab.docker("h2", ...always, "--network", "back", NETWORK_IMAGE, "sleep", "100000");
        const [address] = names(await insideMust(lab, "client", "h1", "getent ahostsv4 always"));
        await h2.stop("dockerd");
        await h2.startEngine();
        await lab.converged("web", 3);
        await lab.converged("client", 3);
        await until("the engine's own port answers again", plain);
        await h2.docker(["rm", "-f", "plain"]);
        // The engine started the container by itself, with the address that was reserved for it.
        await insideMust(lab, "client", "h1", `ping -c1 -W3 ${address}`);
        await until("the container's name is back", async () => {
          const { stdout } = await inside(lab, "client", "h1", "getent ahostsv4 always");
          return names(stdout).join() === address;
        });
        await h2.docker(["rm", "-f", "always"]);
        await asItShouldBe();
      },
    );

    await t.step("services run on the engine's own networks host, none and bridge", async () => {
      for (const own of ["host", "none", "bridge"]) {
        await create(lab, `on-${own}`, [own], ["--replicas", "1"], ["sleep", "100000"]);
      }
      for (const own of ["host", "none", "bridge"]) {
        await lab.converged(`on-${own}`, 1);
        const [container] = await lab.containers(`on-${own}`);
        const networks = "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}";
        const { stdout } = await lab.host(container!.host).docker([
          ...["inspect", container!.id, "--format", networks],
        ]);
        assert.equal(stdout.trim(), own);
        await lab.fleet("h1", "service", "rm", `on-${own}`);
      }
    });

    await t.step("networks in use stay, and invalid settings are refused", async () => {
      const refused = async (sentence: RegExp, ...args: string[]) => {
        const { code, stderr } = await lab.tryDocker("h1", ["network", ...args]);
        assert.notEqual(code, 0);
        assert.match(stderr, sentence);
      };
      await refused(/in use by service .*client/, "rm", "back");
      const overlay = ["create", "-d", "overlay"];
      await refused(/overlap/i, ...overlay, "--subnet", "10.0.0.0/16", "twice");
      await refused(/10\.9\.0\.0\/40/, ...overlay, "--subnet", "10.9.0.0/40", "bad");
      await refused(/already exists/, ...overlay, "back");
      await refused(/network with name host already exists/, ...overlay, "host");
    });

    await t.step("a network leaves nothing on a node after the last task", async () => {
      for (const service of ["web", "client", "big", "lone", "spy"]) {
        await lab.fleet("h1", "service", "rm", service);
      }
      await until(
        "no device is left on any host",
        async () => {
          const states = await Promise.all(HOSTS.map((host) => kernelState(lab, host)));
          return states.every(({ devices, neighbours }) =>
            devices.length === 0 && neighbours.length === 0
          );
        },
        60_000,
        250,
      );
      await lab.docker("h1", "network", "rm", "back", "other");
    });
  });
});
