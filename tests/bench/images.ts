import { engineFolder, fetchEngine } from "@/scripts/fetch_engine.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable, timed } from "./figures.ts";
import { ownClient } from "../lab/support/own_client.ts";
import { LabRegistry, REGISTRY_SETTINGS } from "../lab/support/registry.ts";

const HOSTS = 3;
/** An argument after the benchmark's name sets another number. */
const ROUNDS = Number(Deno.args[1] ?? 3);
const MIB = 1024 * 1024;
const BASE_MIB = 480;
const LAYER_MIB = 20;
/** The folders that supply the image content when `content` is "programs". */
const PROGRAMS = "/usr/bin /usr/lib";

/** The engines' image store. */
type Store = "classic" | "containerd";

interface Setting {
  /** Link speed of the hosts, in `tc` notation. With "unlimited", the benchmark is CPU-bound. */
  readonly cable: "unlimited" | "1gbit";
  /** Random bytes cannot be compressed; this machine's programs shrink to about a third. */
  readonly content: "random" | "programs";
}

const SETTINGS: readonly Setting[] = [
  { cable: "unlimited", content: "random" },
  { cable: "unlimited", content: "programs" },
  { cable: "1gbit", content: "random" },
];

/**
 * Measures the time to push an image from one host and run it on three hosts: with
 * `fleet image push`, with `docker push` to the cluster, and with `docker push` to Debian's
 * docker-registry on one host. Then repeats this with one more layer, and counts the bytes that the
 * hosts receive.
 */
export async function run(store: Store = "classic"): Promise<void> {
  const head = ["cables", "content", "", "first", "after a change", "received for the change"];
  for (const setting of SETTINGS) printTable([head, ...await measure(store, setting)]);
}

async function startLab(store: Store): Promise<FleetLab> {
  if (store === "classic") {
    return await FleetLab.up("benchimages", HOSTS, { engineSettings: REGISTRY_SETTINGS });
  }
  await fetchEngine("sid");
  return await FleetLab.up("benchimages", HOSTS, {
    engines: [engineFolder("sid")],
    engineSettings: { ...REGISTRY_SETTINGS, features: { "containerd-snapshotter": true } },
  });
}

/** Limits each host's bandwidth in both directions. */
async function limitCables({ lab }: FleetLab, rate: string): Promise<void> {
  const limit = ["root", "tbf", "rate", rate, "burst", "512k", "latency", "10ms"];
  const atSwitch = ["nsenter", `--net=/run/netns/${lab.layout.switchNamespace}`];
  for (const host of lab.hosts) {
    await must([...atSwitch, "tc", "qdisc", "add", "dev", host.layout.port, ...limit]);
    const { code, stderr } = await host.exec(["tc", "qdisc", "add", "dev", "eth0", ...limit]);
    if (code !== 0) throw new Error(stderr);
  }
}

async function measure(store: Store, { cable, content }: Setting): Promise<string[][]> {
  const lab = await startLab(store);
  const folder = await Deno.makeTempDir({ prefix: "bench-images-" });
  try {
    // All hosts are managers, because only managers may pull images that no task uses.
    await lab.form({ managers: HOSTS });
    if (cable !== "unlimited") await limitCables(lab, cable);
    const registry = await LabRegistry.start(lab.host("h1"));
    const make = async (image: string, base: string) => {
      const bytes = (base === "busybox:latest" ? BASE_MIB : LAYER_MIB) * MIB;
      const source = content === "random" ? "cat /dev/urandom" : `tar -c ${PROGRAMS} 2>/dev/null`;
      // The timestamp makes each layer unique.
      await must(["sh", "-c", `(date +%s%N; ${source}) | head -c ${bytes} >${folder}/content`]);
      await Deno.writeTextFile(`${folder}/Dockerfile`, `FROM ${base}\nCOPY content /${bytes}\n`);
      const build = ["build", "-q", "--no-cache", "-t", image, folder];
      if (store === "containerd") await ownClient(lab.host("h1"), folder, ...build);
      else await docker("h1", ...build);
      // Flush now, so that pending writes from the build or the previous round do not affect the
      // timing.
      await must(["sync"]);
    };
    const docker = async (host: string, ...args: string[]) => {
      const { code, stderr } = await lab.host(host).docker(args, { timeoutMs: 300_000 });
      if (code !== 0) throw new Error(`docker ${args[0]} on ${host}: ${stderr}`);
    };
    const start = async (image: string) => {
      await Promise.all(lab.lab.hosts.map(async ({ name: host }) => {
        if (host !== "h1") await docker(host, "--config", registry.login, "pull", "-q", image);
        await docker(host, "run", "--rm", image, "true");
      }));
    };
    const received = async () => {
      let bytes = 0;
      for (const host of lab.lab.hosts) {
        const { stdout } = await host.exec(["cat", "/sys/class/net/eth0/statistics/rx_bytes"]);
        bytes += Number(stdout);
      }
      return bytes;
    };
    const ways: Readonly<Record<string, (image: string) => Promise<void>>> = {
      "fleet image push": async (image) => {
        await start((await lab.fleet("h1", "image", "push", image)).trim());
      },
      "docker push to fleet": async (image) => {
        const name = `127.0.0.1:2378/${image}`;
        await docker("h1", "tag", image, name);
        await docker("h1", "push", "-q", name);
        await start(name);
      },
      "docker-registry": async (image) => {
        const name = `${registry.address}/${image}`;
        await docker("h1", "tag", image, name);
        await docker("h1", "--config", registry.login, "push", "-q", name);
        await start(name);
      },
    };
    const times: Record<string, number[][]> = {};
    for (let round = 0; round < ROUNDS; round++) {
      // Rotate the order, so that each push method goes first in one round.
      const all = Object.entries(ways);
      const cut = round % all.length;
      for (const [way, act] of [...all.slice(cut), ...all.slice(0, cut)]) {
        const name = `bench/${way.replaceAll(" ", "-")}${round}`;
        const image = `${name}:1`;
        await make(image, "busybox:latest");
        const first = await timed(() => act(image));
        const changed = `${name}:2`;
        await make(changed, image);
        const before = await received();
        const second = await timed(() => act(changed));
        (times[way] ??= []).push([first, second, await received() - before]);
      }
    }
    return Object.entries(times).map(([way, results]) => {
      const middle = (column: number) => median(results.map((result) => result[column]!));
      return [
        cable,
        content,
        way,
        `${(middle(0) / 1000).toFixed(1)} s`,
        `${(middle(1) / 1000).toFixed(1)} s`,
        `${(middle(2) / MIB / LAYER_MIB).toFixed(2)} times the layer`,
      ];
    });
  } finally {
    await lab.down();
    await must(["rm", "-rf", folder]);
  }
}
