/**
 * The limit for a standby: the same app under Docker Compose on a Btrfs subvolume, whose snapshots
 * go through a pipe to a second disk. No network and no encryption are part of its figures, nor is
 * the processor time of the kernel's own threads.
 */
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { sleep } from "@/src/base/clock.ts";
import { mountDisk } from "../../lab/support/home_server/disks.ts";
import { DATA } from "../../lab/support/home_server/folders.ts";
import type { HomeHost } from "../../lab/support/home_server/home_host.ts";
import { withHomeServer } from "../../lab/support/home_server/home_server.ts";
import type { App } from "./apps.ts";
import {
  type CopyCost,
  directIo,
  diskMibFor,
  type Pace,
  parseUsage,
  type Usage,
  usedBytes,
} from "./copy_cost.ts";
import { change, dataBytes, fill, FOLDER, gapsMs, STEP_MS, writeProject } from "./running_app.ts";

const SOURCE = `${DATA}/source`;
const TARGET = `${DATA}/target`;

/** Keeps a shell's counters, which include those of its ended children. */
const keepUsage = (name: string) =>
  `cat /proc/$$/stat >/run/${name}.stat
cat /proc/$$/io >/run/${name}.io`;

async function keptUsage(host: HomeHost, name: string): Promise<Usage> {
  return parseUsage(await host.read(`/run/${name}.stat`), await host.read(`/run/${name}.io`));
}

/** Sends the snapshot `number`, as the changes to the one before if there is one. */
async function send(host: HomeHost, number: number): Promise<Usage> {
  const parent = number === 0 ? "" : `-p ${SOURCE}/${number - 1}`;
  const receive = `btrfs receive ${TARGET}; sync -f ${TARGET}; ${keepUsage("receiver")}`;
  const script = `btrfs subvolume snapshot -r ${SOURCE}/live ${SOURCE}/${number}
btrfs send ${parent} ${SOURCE}/${number} | sh -ec '${receive}'
${keepUsage("both")}`;
  await host.sh(script, { timeoutMs: STEP_MS });
  const { cpuMs } = await keptUsage(host, "both");
  const { writtenBytes } = await keptUsage(host, "receiver");
  return { cpuMs, writtenBytes };
}

async function startApp(host: HomeHost, app: App): Promise<void> {
  for (const [name, folder] of Object.entries({ source: SOURCE, target: TARGET })) {
    const mount = mountDisk({ name, mib: diskMibFor(app), fileSystem: "btrfs" }, folder);
    await host.atEveryStart("disks", `${mount}\n${directIo(folder)}`);
  }
  await host.sh(`btrfs subvolume create ${SOURCE}/live; chown ${app.user} ${SOURCE}/live`);
  await app.loadImage(host);
  await writeProject(host, app, { data: `${SOURCE}/live` });
  await host.sh("docker compose up -d", { cwd: FOLDER });
  await fill(host, app);
}

export async function btrfsSendCosts(app: App, pace: Pace): Promise<CopyCost[]> {
  const costs: CopyCost[] = [];
  await withHomeServer("bench-btrfs", {}, async (server) => {
    const host = server.host("h1");
    await startApp(host, app);
    const emptyBytes = usedBytes(host, TARGET);
    await send(host, 0);
    for (let number = 1; number <= pace.copies; number++) {
      if (app.change === undefined) await sleep(realClock, pace.everySeconds * 1000);
      else await change(host, app);
      const gapsBefore = (await gapsMs(host)).length;
      const usage = await send(host, number);
      costs.push({
        ...usage,
        roomFactor: (usedBytes(host, TARGET) - emptyBytes) / await dataBytes(host),
        frozenMs: Math.max(0, ...(await gapsMs(host)).slice(gapsBefore)),
      });
      await host.sh(`btrfs subvolume delete ${SOURCE}/${number - 1} ${TARGET}/${number - 1}`);
    }
  });
  return costs;
}
