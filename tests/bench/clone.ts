import { HOME } from "../lab/support/home_server/folders.ts";
import type { HomeHost } from "../lab/support/home_server/home_host.ts";
import {
  type HomeServerOptions,
  PROJECTS,
  withHomeServer,
} from "../lab/support/home_server/home_server.ts";
import { idleService } from "../lab/support/home_server/images.ts";
import { median, printTable, timed } from "./figures.ts";

const ROUNDS = 3;
const FILE_MIB = 32;
const FILES = Number(Deno.env.get("FILES") ?? 96);
const APP = { services: { app: idleService("data:/data") }, volumes: { data: {} } };
const DATA = "$(docker volume inspect -f '{{.Mountpoint}}' app0_data)";
const PLAIN_COPY = `${DATA}/../copy`;

const DISKS: Readonly<Record<string, HomeServerOptions>> = {
  machine: {},
  xfs: {
    parts: ["system disk"],
    systemFileSystem: "xfs",
    systemDiskMib: 3 * FILES * FILE_MIB + 2_048,
  },
};

/** Times a clone of an idle app with 3 GiB beside its first `up` and `cp -a`, which take turns. */
export async function run(): Promise<void> {
  const rows = [["file system", "first up", "cp -a", "with its sync", "clone", "clone's room"]];
  for (const [name, options] of Object.entries(DISKS)) {
    if (Deno.args[1] !== undefined && Deno.args[1] !== name) continue;
    await withHomeServer("benchclone", options, async (server) => {
      await server.form();
      const rounds: number[][] = [];
      for (let round = 0; round < ROUNDS; round++) {
        rounds.push(await measure(server.host("h1"), round));
        console.log(name, ...cells(rounds.at(-1)!));
      }
      const medians = rounds[0]!.map((_, i) => median(rounds.map((round) => round[i]!)));
      rows.push([name, ...cells(medians)]);
    });
  }
  printTable(rows);
}

function cells(figures: readonly number[]): string[] {
  const times = figures.slice(0, -1).map((ms) => `${(ms / 1_000).toFixed(1)} s`);
  return [...times, `${figures.at(-1)} MiB`];
}

/** Returns four times in milliseconds, and the clone's room in MiB. */
async function measure(host: HomeHost, round: number): Promise<number[]> {
  const project = `${PROJECTS}/app${round}`;
  await host.writeProject(project, APP);
  const upMs = await timed(() => host.sh("fleet up", { cwd: project }));
  if (round === 0) await fill(host);

  const copyMs = await timed(() => host.sh(`cp -a --reflink=never ${DATA} ${PLAIN_COPY}`));
  const syncMs = await timed(() => host.sh(`sync -f ${HOME}`));
  await host.sh(`rm -r ${PLAIN_COPY}; sync -f ${HOME}`);

  const usedBefore = await usedMib(host);
  const cloneMs = await timed(() => host.sh(`fleet stack clone app0 copy${round}`));
  const roomMib = await usedMib(host) - usedBefore;
  await host.sh(`fleet stack rm --yes --volumes copy${round}; sync -f ${HOME}`);
  return [upMs, copyMs, copyMs + syncMs, cloneMs, roomMib];
}

async function fill(host: HomeHost): Promise<void> {
  await host.sh(`cd ${DATA}; head -c ${FILE_MIB}M /dev/urandom >1
    for n in $(seq 2 ${FILES}); do cp --reflink=never 1 $n; done; sync -f .`);
}

const usedMib = async (host: HomeHost): Promise<number> =>
  Number(await host.sh(`df -m --output=used ${HOME} | tail -n 1`));
