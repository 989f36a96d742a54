/** Steps in which something breaks. In each, a person follows the doctor's advice. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { followDoctor, followDoctorUntilServed, waitsLong } from "./advice.ts";
import { ensureWorker } from "./commands.ts";
import { isDataAtRest, isServedAfter, mendNodes } from "./settle.ts";
import { type Fault, hostOf } from "./site.ts";
import { FOLDER } from "./stack.ts";
import { chance, pick, type Step, type Turn } from "./step.ts";
import { ensureCopy, TAKE_OVER } from "./volume_commands.ts";

const MAX_BRIEF_MS = 3_000;
const BEYOND_TAKE_OVER_MS = 38_000;

async function breakBriefly(turn: Turn, host: string, fault: Fault): Promise<void> {
  await turn.site.break(host, fault);
  await pause(turn.random.float() * MAX_BRIEF_MS);
  // The doctor waits for a silent node, which makes the fault longer.
  if (chance(turn.random, 0.3)) await followDoctor(turn);
  await turn.site.heal();
}

/** A brief fault, mostly of the host with the data. */
const brief = (fault: Fault): Step => ({
  aim: "any",
  overlaps: true,
  run(turn) {
    const { site, random, home } = turn;
    return breakBriefly(turn, chance(random, 0.75) ? home : pick(random, site.hosts), fault);
  },
});

/** Makes sure that the cluster keeps its majority without the host with the data. */
async function spareHome(turn: Turn): Promise<void> {
  if (turn.site.managers.length < 3) await ensureWorker(turn, turn.home);
}

async function loseHome(turn: Turn, fault: Fault): Promise<void> {
  await spareHome(turn);
  await turn.site.break(turn.home, fault);
}

/** Sets up a copy that takes over by itself, and waits until the host with the data has its lease. */
async function ensureLease(turn: Turn): Promise<void> {
  const { site, writers, home } = turn;
  await spareHome(turn);
  await ensureCopy(turn, TAKE_OVER);
  await site.until(`${home} has its lease`, async () => {
    const volume = await site.volume(writers.database.data[0]!);
    return volume?.LeasedOn?.includes(home) ?? false;
  });
}

/** The host stays lost until its copy has taken over. */
const takeOver = (fault: Fault): Step => ({
  async run(turn) {
    const { site, writers } = turn;
    await ensureLease(turn);
    await site.break(turn.home, fault);
    const sinceMs = Date.now();
    await site.until("the copy takes over", () => isServedAfter(site, writers, sinceMs));
    await followDoctor(turn);
  },
});

/** The containers run on without their agent, so no copy may take over. */
async function loseAgent(turn: Turn): Promise<void> {
  await ensureLease(turn);
  await turn.site.break(turn.home, "kill the agent of");
  await outlastTakeOver(turn);
}

/** A cluster that has only lost its manager keeps its databases running. */
async function loseManager(turn: Turn): Promise<void> {
  const { site, random, home } = turn;
  await site.setManagers([pick(random, site.hosts.filter((host) => host !== home))]);
  await ensureLease(turn);
  await site.break(site.desk, "crash");
  await outlastTakeOver(turn);
}

/** Waits until the database's container has acknowledged rows beyond the take-over time. */
async function outlastTakeOver({ site, writers, service }: Turn): Promise<void> {
  const [container] = writers.containers();
  const endMs = Date.now() + BEYOND_TAKE_OVER_MS;
  await site.until(`${service} goes on`, () => {
    assert.deepEqual(
      writers.containers().map(({ id }) => id),
      [container?.id],
      `${service} moved or stopped`,
    );
    return writers.last!.sentMs > endMs;
  });
}

/** The host stays lost, and a person chooses a copy or a backup. */
async function giveUp(turn: Turn): Promise<void> {
  await ensureCopy(turn, "0");
  await loseHome(turn, pick(turn.random, ["crash", "cut off"] as const));
  await followDoctorUntilServed(turn);
}

/** A person starts the database empty, and brings the data back when its host returns. */
async function startEmpty(turn: Turn): Promise<void> {
  const { site, writers, home } = turn;
  const { data } = writers.database;
  await site.type(`fleet volume update --copies 1 ${data.join(" ")}`);
  await site.makeFolders();
  await loseHome(turn, "crash");
  const sinceMs = Date.now();
  await site.until("the task waits", () => waitsLong(turn));
  const reasons = await site.type(`fleet service ps --no-trunc ${turn.service}`);
  // Earlier take-overs may have left older data on all other hosts.
  if (reasons.includes("start with older data on")) return;
  const [, reset] = /start empty: (fleet [^";\n]+)/.exec(reasons) ?? [];
  assert(reset, `the waiting task does not say how to start empty:\n${reasons}`);
  writers.mayBeEmpty = true;
  await site.type(reset);
  await site.until("an empty database runs", () => writers.emptyMs > sinceMs);
  await mendNodes(site);
  const [empty] = writers.containers();
  await followDoctor(turn);
  await site.until("the data rests", () => isDataAtRest(site, writers));
  if (writers.containers().some(({ id }) => id === empty?.id)) {
    await site.type(`fleet volume move --from ${home} ${data[0]} ${empty!.host}`);
  }
}

/** Deletes data behind fleet's back, while its service is stopped and a copy exists. */
async function deleteData(turn: Turn): Promise<void> {
  const { site, random, service, writers, home } = turn;
  await ensureCopy(turn, TAKE_OVER);
  await site.type(`fleet stop ${service}`);
  const { data } = writers.database;
  const names = chance(random, 0.5) ? data : [pick(random, data)];
  const line = data.includes(FOLDER)
    ? `rm -r ${FOLDER}`
    : `docker container prune -f && docker volume rm ${names.join(" ")}`;
  site.log(`  ${home}$ ${line}`);
  site.isStruck = true;
  const host = site.lab.host(home);
  const env = { DOCKER_HOST: `unix://${host.layout.engineSocket}` };
  const { code, stderr } = await host.exec(["sh", "-c", line], { env });
  assert.equal(code, 0, stderr);
  await Promise.all([site.try(`fleet restart -q ${service}`), followDoctorUntilServed(turn)]);
  // Each host needs the folder, in case a person starts the database empty there.
  await host.exec(["mkdir", "-p", FOLDER]);
}

export const FAULTS: Readonly<Record<string, Step>> = {
  "kill-container": {
    aim: "any",
    weight: 2,
    overlaps: true,
    async run({ site, writers }) {
      for (const { host, id } of writers.containers()) {
        site.log(`  ${host}: kill the program of ${id.slice(0, 12)}`);
        // After `docker kill`, the container would stay stopped.
        const { stdout } = await site.lab.host(host).docker([
          "inspect",
          "-f",
          "{{.State.Pid}}",
          id,
        ]);
        const pid = Number(stdout);
        if (pid > 0) await site.lab.host(host).exec(["sh", "-c", `kill -KILL ${pid}`]);
      }
    },
  },
  "kill-agent": { ...brief("kill the agent of"), weight: 2 },
  "kill-dockerd": brief("kill dockerd on"),
  "kill-engine": brief("kill the engine and containers of"),
  "crash": { ...brief("crash"), weight: 2 },
  "cut": { ...brief("cut off"), weight: 2 },
  "kill-leader": {
    weight: 2,
    overlaps: true,
    async run(turn) {
      const leader = (await turn.site.nodes()).find(({ ManagerStatus }) => ManagerStatus?.Leader);
      const fault = pick(turn.random, ["crash", "kill the agent of", "cut off"] as const);
      await breakBriefly(turn, leader ? hostOf(leader) : turn.site.desk, fault);
    },
  },
  "take-over-crash": takeOver("crash"),
  "take-over-cut": takeOver("cut off"),
  "lose-agent": { run: loseAgent },
  "lose-manager": { run: loseManager },
  "give-up": { run: giveUp },
  "start-empty": { run: startEmpty },
  "delete-data": { run: deleteData },
};
