/** Steps in which a person changes services and nodes. */
import assert from "node:assert/strict";
import { followDoctor, followDoctorUntilServed, waitsLong } from "./advice.ts";
import { chance, pick, shuffled, type Step, type Turn } from "./step.ts";
import { otherHost, replicaHosts } from "./volume_commands.ts";

/** After five failures on a node, the scheduler prefers other nodes. */
const FAILURES = 6;

/** Makes the host a worker, so that the cluster can do without it. */
export async function ensureWorker({ site }: Turn, host: string): Promise<void> {
  if (!site.managers.includes(host)) return;
  const successor = site.hosts.find((other) => !site.managers.includes(other));
  const others = site.managers.filter((other) => other !== host);
  await site.setManagers(others.length % 2 === 0 && successor ? [...others, successor] : others);
}

/** Makes a mistake, and waits until tasks have failed again and again, always beside their data. */
async function failAfter(turn: Turn, mistake: () => Promise<unknown>): Promise<void> {
  const { site, service, home } = turn;
  const { ID: homeId } = (await site.node(home))!;
  const old = new Set((await site.lab.tasks(service, site.desk)).map(({ ID }) => ID));
  const failed = new Map<string, number>();
  await mistake();
  await site.until(`${FAILURES} starts fail`, async () => {
    for (const { ID, NodeID = homeId, Status } of await site.lab.tasks(service, site.desk)) {
      if (old.has(ID)) continue;
      assert(NodeID === homeId, `a task of ${service} has left its data on ${home}`);
      failed.set(ID, (Status.Restarts?.Count ?? 0) + Number(Status.State === "failed"));
    }
    return [...failed.values()].reduce((sum, count) => sum + count, 0) >= FAILURES;
  });
  await followDoctor(turn);
}

async function typo(turn: Turn): Promise<void> {
  const { site, service, writers } = turn;
  const update = `fleet service update -d --args='${writers.database.typo}' ${service}`;
  await failAfter(turn, () => site.type(update));
  await site.type(`fleet service rollback -q ${service}`);
}

/** A typo among the data stops the server only there. With empty volumes, it would start. */
async function typoInData(turn: Turn): Promise<void> {
  const { site, service, writers, home } = turn;
  const [path, line] = writers.database.settings;
  const file = site.lab.host(home).layout.folder + path;
  site.log(`  ${home}$ echo '${line}' >${path}`);
  site.keepsTypo = true;
  await Deno.writeTextFile(file, `${line}\n`);
  await failAfter(turn, () => site.type(`fleet service update -d --force ${service}`));
  site.keepsTypo = false;
}

/** The cluster forgets a removed node's data, so a new replica would start on half a database. */
async function removeHalves({ site, writers: { database: { data } }, home }: Turn): Promise<void> {
  for (const host of site.hosts.filter((each) => each !== home)) {
    const listed = (await site.lab.host(host).docker(["volume", "ls", "-q"])).stdout.split("\n");
    const left = data.filter((name) => listed.includes(name));
    if (left.length === 0 || left.length === data.length) continue;
    await site.try(`fleet volume rm -f -y --node ${host} ${left.join(" ")}`);
  }
}

async function scale(turn: Turn): Promise<void> {
  const { site, random, service, writers } = turn;
  await site.makeFolders();
  await removeHalves(turn);
  const { code, stderr } = await site.try(`fleet service scale ${service}=2`);
  // Earlier take-overs may have left the first replica's old data on all other hosts. Under
  // Compose's rules, a second server always waits.
  assert(code === 0 || /a node of its own|a second server|stays paused/.test(stderr), stderr);
  // An earlier typo may have paused the service's update, and scaling does not continue it.
  if (stderr.includes("stays paused")) await site.type(`fleet service update -d ${service}`);
  if (chance(random, 0.5) && code === 0) await site.type(`fleet restart -q ${service}`);
  await site.type(`fleet service scale ${service}=1`);
  await site.until("the second replica ends", () => writers.containers().length === 1);
  if (chance(random, 0.5)) return;
  for (const host of await replicaHosts(turn)) {
    await site.try(`fleet volume rm -f -y --node ${host} ${writers.database.data.join(" ")}`);
  }
}

async function rejoin(turn: Turn): Promise<void> {
  const { site, random, home } = turn;
  await ensureWorker(turn, home);
  const { ID } = (await site.node(home))!;
  site.isStruck = true;
  await site.type("fleet leave --yes", home);
  const isRemovedFirst = chance(random, 0.5);
  if (isRemovedFirst) await site.type(`fleet node rm --force --yes ${ID}`);
  await site.join(home);
  if (!isRemovedFirst) await site.try(`fleet node rm --force --yes ${ID}`);
}

export const COMMANDS: Readonly<Record<string, Step>> = {
  "restart": {
    aim: "any",
    weight: 3,
    overlaps: true,
    run: ({ site, service }) => site.type(`fleet restart -q ${service}`),
  },
  "restart-elsewhere": {
    async run(turn) {
      const { site, service, writers } = turn;
      const [old] = writers.containers();
      let isRefused = false;
      const restart = site.try(`fleet restart -q --node ${await otherHost(turn)} ${service}`)
        .then(({ code }) => isRefused = code !== 0);
      await site.until(
        "the old container ends",
        () => isRefused || writers.containers().every(({ id }) => id !== old?.id),
      );
      await followDoctorUntilServed(turn);
      await restart;
      await site.deploy();
    },
  },
  "stop": {
    aim: "any",
    overlaps: true,
    async run({ site, service }) {
      await site.type(`fleet stop ${service}`);
      await site.type(`fleet restart -q ${service}`);
    },
  },
  "force": {
    aim: "any",
    weight: 2,
    overlaps: true,
    run: ({ site, service }) => site.type(`fleet service update -q --force ${service}`),
  },
  "typo": { run: typo },
  "typo-in-data": { run: typoInData },
  "secret": {
    overlaps: true,
    async run({ site, random }) {
      const file = `${site.lab.lab.layout.folder}/next-password`;
      await Deno.writeTextFile(file, `${random.float()}`);
      await site.type(`fleet secret update password ${file}`);
    },
  },
  "deploy": { overlaps: true, run: ({ site }) => site.deploy() },
  "stack-rm": {
    overlaps: true,
    async run({ site, random }) {
      await site.type(`fleet stack rm --yes ${chance(random, 0.5) ? "--detach " : ""}shop`);
      await site.deploy();
    },
  },
  "rebalance": {
    overlaps: true,
    run: ({ site, random }) => site.type(`fleet node rebalance ${pick(random, site.hosts)}`),
  },
  "drain": {
    async run(turn) {
      // The exit code says that the database waits for its data.
      await turn.site.try(`fleet node drain --yes --wait ${turn.home}`);
      await followDoctorUntilServed(turn);
    },
  },
  "drain-briefly": {
    aim: "any",
    overlaps: true,
    async run({ site, home }) {
      await site.type(`fleet node drain --yes ${home}`);
      await site.type(`fleet node update --availability active ${home}`);
    },
  },
  "drain-move": {
    aim: "any",
    overlaps: true,
    run: ({ site, home }) => site.type(`fleet node drain --yes --wait --move-volumes ${home}`),
  },
  "pause": {
    async run(turn) {
      const { site, service, home } = turn;
      await site.type(`fleet node update --availability pause ${home}`);
      await site.type(`fleet service update -d --force ${service}`);
      await site.until("the new task waits", () => waitsLong(turn));
      await followDoctor(turn);
    },
  },
  "scale": { run: scale },
  "node-rm": {
    async run(turn) {
      const { site, home } = turn;
      await ensureWorker(turn, home);
      site.isStruck = true;
      for (const writers of site.writers) writers.mayOverlap = true;
      await site.type(`fleet node rm --force --yes ${home}`);
    },
  },
  "rejoin": { run: rejoin },
  "managers": {
    weight: 2,
    run: ({ site, random }) =>
      site.setManagers(shuffled(random, site.hosts).slice(0, site.managers.length > 1 ? 1 : 3)),
  },
};
