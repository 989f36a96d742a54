/** The leader's two loops of probes. Both write only if their results have changed. */
import { sleep, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Check } from "@/src/model/problem.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { findAbsences, type Witness } from "./absences.calls.ts";
import { confirmed, needsWrite, type Results, storedResults, toStore } from "./record.core.ts";

const MINUTE_MS = 60_000;
/** Nodes reconnect and tasks start after an election, and would spoil the first round. */
const FIRST_ROUND_MS = 3 * MINUTE_MS;
const ROUND_MS = 15 * MINUTE_MS;
/** While a problem needs attention, its end is noticed sooner. */
const TROUBLED_ROUND_MS = 5 * MINUTE_MS;
const CONFIRM_MS = MINUTE_MS;
/** Less than the time after which a lost node is notified, so that the message has the cause. */
const ABSENCE_MS = 20_000;

type Parts = Pick<Leader, "store" | "clock" | "logger" | "perform">;

export async function repeatCheckups(
  leader: Parts,
  probe: () => Promise<readonly Check[]>,
  signal: AbortSignal,
): Promise<void> {
  await sleep(leader.clock, FIRST_ROUND_MS, signal);
  for (;;) {
    await attempt(leader, checkTwice(leader, probe, signal), signal);
    await rest(leader, signal);
  }
}

/** `fleet doctor` can store a problem meanwhile, which shortens the rest. */
async function rest({ store, clock }: Parts, signal: AbortSignal): Promise<void> {
  for (let restedMs = 0; restedMs < ROUND_MS; restedMs += TROUBLED_ROUND_MS) {
    await sleep(clock, TROUBLED_ROUND_MS, signal);
    if (storedResults(store).Problems.some(({ Severity }) => Severity !== "notice")) return;
  }
}

/** A round that finds a change is repeated, so that one lost packet alerts nobody. */
async function checkTwice(
  leader: Parts,
  probe: () => Promise<readonly Check[]>,
  signal: AbortSignal,
): Promise<void> {
  const first = toStore(await probe());
  if (!needsWrite(leader.store, { Problems: first })) return;
  await sleep(leader.clock, CONFIRM_MS, signal);
  const second = toStore(await probe());
  signal.throwIfAborted();
  await save(leader, { Problems: confirmed(storedResults(leader.store).Problems, first, second) });
}

/** Sends nothing while no node is down. */
export async function watchAbsences(
  leader: Parts,
  witness: Witness,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = leader;
  const probeAndSave = async () =>
    await save(leader, { Absent: await findAbsences([...store.all("node")], witness) });
  for (;;) {
    await sleep(clock, untilBeat(clock, ABSENCE_MS), signal);
    await attempt(leader, probeAndSave(), signal);
  }
}

async function save({ store, perform }: Parts, results: Results): Promise<void> {
  if (needsWrite(store, results)) await perform("checkup.store", results);
}

/** A failed checkup must not end the leader's other work. */
async function attempt({ logger }: Parts, work: Promise<void>, signal: AbortSignal): Promise<void> {
  try {
    await work;
  } catch (error) {
    signal.throwIfAborted();
    logger.log("warn", `the checkup of the nodes has failed: ${messageOf(error)}`);
  }
}
