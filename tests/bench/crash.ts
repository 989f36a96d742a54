import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { engineFolder } from "@/scripts/fetch_engine.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { must, until } from "@/src/adapters/lab_hosts/process.ts";
import { sleep } from "@/src/base/clock.ts";
import { BINARY, FleetLab } from "../lab/support/fleet_lab.ts";
import { median, printTable } from "./figures.ts";

const ROUNDS = 9;
/** Each server runs for more than 10 s between two crashes, which resets the back-off. */
const REST_MS = 5_500;
const PROBE_EVERY_MS = 20;
const PROBE_TIMEOUT_MS = 1_000;
const MAX_OUTAGE_MS = 60_000;

/** A web server whose page changes with each start, and that exits once its pipe gets a line. */
const project = (port: number) =>
  JSON.stringify({
    services: {
      web: {
        image: "busybox:latest",
        command:
          "sh -c 'cat /proc/uptime >/index.html; mkfifo /end; httpd -h /; read x </end; exit 1'",
        restart: "unless-stopped",
        ports: [`${port}:80`],
        deploy: { placement: { constraints: ["node.hostname==h2"] } },
      },
    },
  });

/**
 * Measures how long a web server that crashes gives no answer at its published port, under fleet and
 * under Docker Compose. Both run on the same worker with Engine 28, and take turns.
 */
export async function run(): Promise<void> {
  const compose = await fetchCompose();
  await using stack = new AsyncDisposableStack();
  const lab = stack.adopt(
    await FleetLab.up("benchcrash", 2, { engines: [engineFolder("sid")] }),
    (lab) => lab.down(),
  );
  const cwd = stack.adopt(
    await Deno.makeTempDir(),
    (path) => Deno.remove(path, { recursive: true }),
  );
  await lab.form();
  const [manager, worker] = [lab.host("h1"), lab.host("h2")];
  const ways = [
    { name: "compose", program: compose, host: worker, port: 8400 },
    { name: "fleet", program: BINARY, host: manager, port: 8401 },
  ];
  for (const { name, program, host, port } of ways) {
    await Deno.writeTextFile(`${cwd}/compose.yaml`, project(port));
    const env = {
      ...host.env(),
      DOCKER_HOST: `unix://${host.layout.engineSocket}`,
      COMPOSE_PROJECT_NAME: name,
    };
    await must([program, "up", "--wait"], { cwd, env, timeoutMs: 120_000 });
  }
  const rows = [["outage after a crash", "Docker Compose", "fleet", "ratio"]];
  for (const title of ["with a manager", "without a manager"]) {
    if (rows.length > 1) await manager.crash();
    const times: number[][] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      for (const [i, { name, port }] of ways.entries()) {
        await sleep(realClock, REST_MS);
        const label = `label=com.docker.compose.project=${name}`;
        const id = (await worker.docker(["ps", "-q", "-f", label])).stdout.trim();
        const crash = () => worker.docker(["exec", "-d", id, "sh", "-c", "echo >/end"]);
        times[i]!.push(await outageMs(`http://${worker.address}:${port}/`, crash));
        console.log(`${name}, ${title}: ${times[i]!.at(-1)!.toFixed(0)} ms`);
      }
    }
    const [theirs, ours] = [median(times[0]!), median(times[1]!)];
    const seconds = [theirs, ours].map((ms) => `${(ms / 1000).toFixed(2)} s`);
    rows.push([title, ...seconds, (ours / theirs).toFixed(2)]);
  }
  printTable(rows);
}

/** The time from the old server's last answer to the new one's first. Requests overlap. */
async function outageMs(url: string, crash: () => Promise<unknown>): Promise<number> {
  const get = () =>
    fetch(url, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
      .then((response) => response.text()).catch(() => "");
  let old = "";
  await until("the server answers", async () => (old = await get()) !== "", MAX_OUTAGE_MS, 100);
  let [lastMs, firstMs] = [performance.now(), Infinity];
  const probes = setInterval(async () => {
    const page = await get();
    if (page === old) lastMs = performance.now();
    else if (page !== "") firstMs = Math.min(firstMs, performance.now());
  }, PROBE_EVERY_MS);
  try {
    await crash();
    await until("the server answers again", async () => firstMs < Infinity, MAX_OUTAGE_MS, 50);
  } finally {
    clearInterval(probes);
  }
  return firstMs - lastMs;
}
