/** Steps in which a person moves, copies, backs up and restores data. */
import { setTimeout as pause } from "node:timers/promises";
import { momentOf } from "@/src/core/data/failover/copied_sets.ts";
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { parseTime } from "./announced.ts";
import { hostOf } from "./site.ts";
import { chance, pick, type Step, type Turn } from "./step.ts";

/** The take-over time of the steps that wait for a take-over. */
export const TAKE_OVER = "30s";
const MAX_CANCEL_MS = 1_500;

/** The hosts with the data of the second replica, which the step `scale` leaves behind. */
export async function replicaHosts({ site, service, writers }: Turn): Promise<string[]> {
  const volume = await site.volume(writers.database.data[0]!);
  return (await site.nodes().catch(() => []))
    .filter(({ ID }) => volume && slotsWithDataOn(volume, ID).includes(`${service}.2`)).map(hostOf);
}

/** A host that can take the database. */
export async function otherHost(turn: Turn): Promise<string> {
  const taken = [turn.home, ...await replicaHosts(turn)];
  return pick(turn.random, turn.site.hosts.filter((host) => !taken.includes(host)));
}

/** One of the database's volumes. As a person does, names its node only if that is necessary. */
async function someData({ site, random, writers, home }: Turn, flag: string): Promise<string> {
  const name = pick(random, writers.database.data);
  return (await site.volume(name))?.Places.length === 1 ? name : `${flag} ${home} ${name}`;
}

/** Sets up copies, and waits until a node without a replica's data has a copy of all the data. */
export async function ensureCopy({ site, writers, home }: Turn, takeOver: string): Promise<void> {
  const { data } = writers.database;
  await site.type(
    `fleet volume update --copies 2 --every 1m --failover ${takeOver} ${data.join(" ")}`,
  );
  await site.until("there is a copy", async () => {
    const nodes = await site.nodes();
    const source = nodes.find((node) => hostOf(node) === home)?.ID;
    const volumes = await Promise.all(data.map((name) => site.volume(name)));
    return nodes.some(({ ID }) =>
      volumes.every((volume) => volume && slotsWithDataOn(volume, ID).length === 0) &&
      momentOf(
          volumes.map((volume) =>
            volume?.Copies?.find(({ NodeID, From }) => NodeID === ID && From === source)
          ),
        ) !== undefined
    );
  });
}

export const backUp = async (turn: Turn): Promise<string> =>
  await turn.site.type(`fleet volume backup ${await someData(turn, "--node")}`);

async function restore(turn: Turn): Promise<void> {
  const { site, writers } = turn;
  const list = `fleet volume snapshots --format '{{.Time}}' ${writers.database.data[0]}`;
  let times = (await site.type(list)).trim();
  if (times === "") {
    await backUp(turn);
    times = (await site.type(list)).trim();
  }
  if (site.isTurbulent && times !== "") {
    // An interrupted command does not name its snapshot, but the restore continues.
    writers.losses.push({ fromMs: Math.max(...times.split("\n").map(parseTime)), toMs: Infinity });
  }
  await site.type(`fleet volume restore --yes ${await someData(turn, "--node")}`);
}

export const VOLUME_COMMANDS: Readonly<Record<string, Step>> = {
  "move": {
    aim: "any",
    weight: 3,
    overlaps: true,
    run: async (turn) =>
      turn.site.type(
        `fleet volume move ${await someData(turn, "--from")} ${await otherHost(turn)}`,
      ),
  },
  "cancel": {
    aim: "any",
    overlaps: true,
    async run(turn) {
      const { site, random, writers } = turn;
      const data = await someData(turn, "--from");
      await site.type(`fleet volume move -d ${data} ${await otherHost(turn)}`);
      await pause(random.float() * MAX_CANCEL_MS);
      // The move may have ended.
      await site.try(`fleet volume move --cancel ${pick(random, writers.database.data)}`);
    },
  },
  "copies": {
    weight: 2,
    overlaps: true,
    run({ site, random, writers: { database: { data } } }) {
      const plan = chance(random, 0.4)
        ? `--copies 1 ${data.join(" ")}`
        : `--copies ${pick(random, [2, 3])} --every 1m ${pick(random, data)}`;
      return site.type(`fleet volume update ${plan}`);
    },
  },
  "backup": { aim: "any", weight: 2, overlaps: true, run: backUp },
  "restore": { aim: "any", weight: 2, overlaps: true, run: restore },
  "prune": { overlaps: true, run: ({ site }) => site.type("fleet volume prune --yes") },
};
