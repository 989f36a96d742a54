/** The rounds of a patch. Each sends what has changed since the one before. */
import { FleetError } from "@/src/base/errors.ts";
import { textPath } from "../../../disks/adapters/byte_paths.ts";
import { Done } from "../messages.ts";
import { Clones } from "./clones.ts";
import { RANKS } from "./copy_index.ts";
import type { ChangeFinder } from "./find_changes.ts";
import { sendChanges, type SendContent, type Sending } from "./send_changes.ts";
import { baseOf, sendFile } from "./send_file.ts";
import type { Source } from "./source.ts";

/** After a longer live round, much can have changed again. */
const LONG_ROUND_MS = 3_000;
const MAX_LIVE_ROUNDS = 5;
const MAX_FREEZES = 3;

export interface Rounds {
  readonly source: Source;
  readonly finder: ChangeFinder;
  /** Runs once it is known what the first round will send. */
  readonly checkRoom: () => Promise<void>;
}

export interface Moment {
  /** When it was, at the earliest, by `performance.now()`. */
  readonly atMs: number;
  readonly pauseMs: number;
}

/** A pass of a move while its tasks run. */
export async function sendWhileUsed(rounds: Rounds): Promise<Moment> {
  const { source, finder } = rounds;
  const atMs = await hold(source);
  const wasWatched = finder.wantsWatch;
  await sendRound(rounds);
  // This helper knows all folders now, so a new watch takes one walk. The next helper would need two.
  if (wasWatched !== finder.wantsWatch) await sendRound(rounds);
  return { atMs, pauseMs: await release(source) };
}

/**
 * The last pass of a move, after its tasks have stopped.
 * @throws FleetError unavailable if the data changes all the same
 */
export async function sendWhileUnused({ source, finder }: Rounds): Promise<Moment> {
  const { index, trees } = source;
  const atMs = await hold(source);
  await finder.findWhileLive();
  await sendChanges(source, liveSending(source));
  await finder.walk(await finder.notices(), { takesAnyStamp: true });
  for (let due; (due = index.takeDue());) {
    const isAsSent = due.rank === RANKS.folder &&
      trees.status(due.path)?.stamp === index.get(due.path)?.stamp;
    if (isAsSent) continue;
    const path = textPath(trees.localOf(due.path));
    throw new FleetError(
      "unavailable",
      `the data has changed while it was copied (${path}): stop the program that writes to it`,
    );
  }
  await finder.extendWatch();
  return { atMs, pauseMs: await release(source) };
}

/**
 * A standby copy: the trees become the data of one moment.
 * @throws FleetError unavailable if no freeze finds few enough changes
 */
export async function sendMoment(rounds: Rounds, spoolBytes: number): Promise<Moment> {
  let pauseMs = 0;
  for (let freeze = 1; freeze <= MAX_FREEZES; freeze++) {
    await sendLive(rounds);
    const frozen = await sendFrozen(rounds, { spoolBytes, isLastTry: freeze === MAX_FREEZES });
    pauseMs += frozen.pauseMs;
    if (frozen.isWhole) return { atMs: frozen.atMs, pauseMs };
  }
  throw new FleetError(
    "unavailable",
    "the data changes faster than it reaches the other machine: give them a faster connection",
    { facts: { isFrozenTooLong: pauseMs > MAX_FREEZES * LONG_ROUND_MS } },
  );
}

/** Sends what has changed, while the app runs. */
async function sendRound({ source, finder, checkRoom }: Rounds): Promise<void> {
  await finder.findWhileLive();
  await checkRoom();
  await sendChanges(source, liveSending(source));
}

/** Ends when a round is short, or no longer gets shorter. Nothing is under way afterwards. */
async function sendLive(rounds: Rounds): Promise<void> {
  const { source, finder } = rounds;
  let lastMs = Infinity;
  for (let round = 1; round <= MAX_LIVE_ROUNDS; round++) {
    const beganMs = performance.now();
    const wasWatched = finder.wantsWatch;
    await sendRound(rounds);
    source.send({ kind: "sync" });
    await source.line.receive(Done);
    const tookMs = performance.now() - beganMs;
    const isWorthAnother = tookMs > LONG_ROUND_MS && tookMs < 0.8 * lastMs;
    // A new watch begins with a walk over everything, which must not fall into the freeze.
    if (!isWorthAnother && wasWatched === finder.wantsWatch) return;
    lastMs = tookMs;
  }
}

/**
 * The orders wait in memory until the thaw. If they become too many, or the watch was lost, the
 * freeze ends early, and the round goes on as a live one. It is then not whole.
 */
async function sendFrozen(
  { source, finder }: Rounds,
  { spoolBytes, isLastTry }: { readonly spoolBytes: number; readonly isLastTry: boolean },
): Promise<Moment & { readonly isWhole: boolean }> {
  const { line } = source;
  let pauseMs: number | undefined;
  const thaw = async () => {
    pauseMs ??= await release(source);
    line.isHeld = false;
    return pauseMs;
  };
  const breathe = async () => {
    if (line.unsentBytes > spoolBytes) await thaw();
    await source.breathe();
  };
  using clones = new Clones(source);
  const atMs = await hold(source);
  line.isHeld = true;
  const notices = await finder.notices();
  if (notices.watch === "lost" && !isLastTry) await thaw();
  await finder.walk(notices);
  const frozen = { ...source, breathe };
  const sendContent: SendContent = async (entry, file) => {
    if (await clones.maybeTake(entry, file)) return;
    await sendFile(frozen, entry, { file, base: baseOf(source, entry), writesBack: false });
  };
  await sendChanges(frozen, { sendContent, isPaused: true });
  const isWhole = pauseMs === undefined;
  const moment = { atMs, pauseMs: await thaw(), isWhole };
  await clones.send();
  await finder.extendWatch();
  return moment;
}

const liveSending = (source: Source): Sending => ({
  sendContent: (entry, file) =>
    sendFile(source, entry, { file, base: baseOf(source, entry), writesBack: true }),
  isPaused: false,
});

/** Has the agent keep the containers as quiet as the job says. Returns the time before that. */
async function hold({ line }: Source): Promise<number> {
  const atMs = performance.now();
  await line.ask({ want: "hold" });
  return atMs;
}

/** Returns how long the containers were frozen. Fails if one has started or stopped meanwhile. */
async function release({ line }: Source): Promise<number> {
  return (await line.ask<{ pauseMs: number }>({ want: "release" })).pauseMs;
}
