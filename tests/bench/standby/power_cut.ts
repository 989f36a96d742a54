/** Measures the writes that an app loses if its machine dies shortly before the next copy arrives. */
import type { ClusterStatus, Loss } from "@/src/features/stacks/status/app_status.model.ts";
import { type HomeServer, withHomeServer } from "../../lab/support/home_server/home_server.ts";
import { until } from "../../support/until.ts";
import type { Pace } from "./copy_cost.ts";
import { FOLDER, STACK, STEP_MS, writeProject } from "./running_app.ts";

export interface PowerCutLoss {
  readonly promisedMs: number;
  readonly oldestMs: number;
  readonly lostMs: number;
  readonly outageMs: number;
}

const POLL_MS = 100;
/** The cut comes this long before the next copy is expected. */
const MARGIN_MS = 700;

/** Prints the last time that it finds, and then adds ten a second. All hosts have one uptime. */
const WRITER = `tail -n 1 /data/times 2>/dev/null
while read -r uptime _ </proc/uptime; do echo $uptime >>/data/times; sleep 0.1; done`;

const uptimeMs = (): number => parseFloat(Deno.readTextFileSync("/proc/uptime")) * 1000;
const ageMs = ({ CopyAt }: Loss): number => Date.now() - Date.parse(CopyAt);

/** Waits until the loss that `fleet status` gives for a power cut meets a condition. */
async function untilLoss(
  server: HomeServer,
  what: string,
  isMet: (loss: Loss) => boolean,
): Promise<Loss> {
  let found: Loss | undefined;
  const look = async () => {
    const { Apps } = await server.lab.get<ClusterStatus>("h1", "/fleet/status");
    const fate = Apps[0]?.IfMachineDies[0];
    if (fate?.Kind !== "fails-over") throw new Error(`status expects ${JSON.stringify(fate)}`);
    found = fate.Loss;
    return isMet(found);
  };
  await until(what, look, STEP_MS, POLL_MS);
  return found!;
}

/** The age of each of the next copies at the time when a newer one has replaced it. */
async function finalAgesMs(server: HomeServer, copies: number): Promise<number[]> {
  const ages: number[] = [];
  let loss = await untilLoss(server, "the app would fail over", () => true);
  while (ages.length < copies) {
    const old = loss;
    loss = await untilLoss(server, "a copy arrives", ({ CopyAt }) => CopyAt !== old.CopyAt);
    ages.push(ageMs(old));
  }
  return ages;
}

/** The uptime of the last write that the app finds on another machine. */
async function lastSavedWriteMs(server: HomeServer): Promise<number> {
  let line = "";
  await until("the app runs on another machine", async () => {
    const [container] = await server.lab.containers(`${STACK}_main`);
    if (container) line = await server.host(container.host).must(["docker", "logs", container.id]);
    return line !== "";
  }, STEP_MS);
  return parseFloat(line) * 1000;
}

export async function lossAtPowerCut({ copies, everySeconds }: Pace): Promise<PowerCutLoss> {
  let result: PowerCutLoss | undefined;
  await withHomeServer("bench-cut", { hosts: 3, parts: ["system disk"] }, async (server) => {
    const h1 = server.host("h1");
    await server.form({ managers: 3 });
    await writeProject(h1, { image: "busybox:latest", user: "0" }, { script: WRITER });
    await h1.sh("fleet up --quiet", { cwd: FOLDER });
    await h1.sh(`fleet stack standby --every ${everySeconds}s --failover 30s ${STACK}`);
    const ages = await finalAgesMs(server, copies);
    const cutAgeMs = Math.min(...ages) - MARGIN_MS;
    const { UpToMs } = await untilLoss(server, "a copy is due", (loss) => ageMs(loss) >= cutAgeMs);
    const cutAtMs = uptimeMs();
    await h1.labHost.crash();
    const lostMs = cutAtMs - await lastSavedWriteMs(server);
    const outageMs = uptimeMs() - cutAtMs;
    result = { promisedMs: UpToMs, oldestMs: Math.max(...ages), lostMs, outageMs };
  });
  return result!;
}
