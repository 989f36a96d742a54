/** The home of the first app reboots. The app leaves at once, and returns only if that loses nothing. */
import type { Machine } from "./machine.ts";
import type { Person } from "./person.ts";
import { allowUsualLoss, machinesOf } from "./promises.ts";
import type { World } from "./world.ts";

/** From the end of the shutdown, and of the election that it causes, until the app runs elsewhere. */
const LEAVES_MS = 8_000;
/** It covers every try of a return, also after a second loss. */
const RETURNS_MS = 15 * 60_000;
/** A shutdown, a boot, the minute for which the home must be back, and the move. */
const QUICK_RETURN_MS = 3 * 60_000;

const placeOfApp = (world: World): string => machinesOf(world, world.options.apps[0]!).join();

/** Returns the home, which is off. */
async function shutDownHome(world: World): Promise<Machine> {
  const home = world.machines[world.options.apps[0]!.home]!;
  await world.passWhile(home.shutDown());
  await world.passUntil(Infinity, () => world.quorum.leader !== undefined);
  const hasLeft = await world.passUntil(LEAVES_MS, () => placeOfApp(world) !== "");
  world.expect(hasLeft, "the app waits for its home");
  return home;
}

export async function reboot(person: Person): Promise<void> {
  const { world } = person;
  const home = await shutDownHome(world);
  home.boot();
  await world.passUntil(RETURNS_MS, () => placeOfApp(world) === home.name);
  const { Home } = (await person.status()).Apps[0]!;
  world.expect(
    placeOfApp(world) === home.name,
    `the app has not returned: ${JSON.stringify(Home)}`,
  );
  const told = (await person.problems()).find(({ Failover }) => Failover);
  world.expect(!told, `a problem is left: ${told?.Sentence}`);
}

export async function rebootThreeTimes(person: Person): Promise<void> {
  const { time } = person.world;
  for (let reboots = 1; reboots <= 3; reboots++) {
    const startMs = time.now();
    await reboot(person);
    const tookMs = time.now() - startMs;
    person.world.expect(tookMs < QUICK_RETURN_MS, `reboot ${reboots} has taken ${tookMs} ms`);
    await person.world.pass(2 * 60_000);
  }
}

export async function rebootAndWrite(person: Person): Promise<void> {
  const { world } = person;
  const home = await shutDownHome(world);
  const [dir] = home.disk.dirs.values();
  dir!.history = { before: dir!.history, atMs: world.time.now(), machine: home.name };
  await expectToStayAway(person, home, /may exist nowhere else.*fleet stack move/);
}

export async function rebootAndPowerCut(person: Person): Promise<void> {
  const { world } = person;
  const home = await shutDownHome(world);
  await world.pass(2 * 60_000);
  allowUsualLoss(world, world.options.apps[0]!);
  await world.passWhile(world.machine(placeOfApp(world)).losePower());
  await world.pass(2 * 60_000);
  const told = (await person.problems()).find(({ Failover }) => Failover)?.Sentence ?? "";
  world.expect(told.includes("later changes are lost"), `the loss is not told: ${told}`);
  await expectToStayAway(person, home, /since a failover.*fleet stack move/);
}

async function expectToStayAway(person: Person, home: Machine, advice: RegExp): Promise<void> {
  const { world } = person;
  home.boot();
  await world.pass(RETURNS_MS);
  world.expect(!["", home.name].includes(placeOfApp(world)), "the app has not stayed away");
  const told = (await person.problems()).map(({ Sentence, WayOut }) => `${Sentence}; ${WayOut}`);
  world.expect(told.some((text) => advice.test(text)), `nothing tells the way home: ${told}`);
}
