/**
 * The contract of all jobs. At each step, a job survives a new leader, a power cut and an upgrade,
 * a cancellation has its effect or is refused, and a second job does no harm. Nothing stays reserved.
 */
import assert from "node:assert/strict";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { runningJobs } from "@/src/core/control/jobs.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import type { CancelOutcome } from "@/src/features/jobs/listed_job.model.ts";
import type { View } from "@/src/model/view.ts";
import { JOB_CASES, type JobCase, type JobContract } from "./job_kinds.ts";
import { operationsOf } from "@/src/features/stacks/operations/operation.model.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { migrate } from "../../support/migration.ts";
import { storeAsReleased } from "./released_jobs.ts";

const MAX_SECONDS = 900;
/** The time for the way back of a cancelled job. */
const CANCEL_SECONDS = 15;
/** The time in which tasks start again after a job. */
const SETTLE_SECONDS = 8;
/** How long nodes do not answer after a power cut, although a manager leads again. */
const BOOT_SECONDS = 4;

/** The steps of the open jobs. Operations are in no list of jobs. */
function openSteps(view: View): string[] {
  const operations = operationsOf(view).filter(({ Result }) => Result === "running");
  return [
    ...runningJobs(view).map(({ Kind, Step }) => `${Kind}: ${Step}`),
    ...operations.map(({ Kind, Services }) => `${Kind}: ${Services.map(({ State }) => State)}`),
  ];
}

/** A point is a call of the leader within a step, or a step that only waits for tasks. */
const pointOf = (view: View, call = "waits"): string => `${openSteps(view).join()} / ${call}`;

async function pass(job: JobCase, seconds: number, isOver = () => false): Promise<void> {
  for (let second = 0; second < seconds && !isOver(); second++) await job.passSecond();
}

/** Returns the state once all jobs have ended, and checks that they have left nothing behind. */
async function finalState(job: JobCase, point: string, seconds = MAX_SECONDS): Promise<string> {
  const { store } = job.world;
  await pass(job, seconds, () => openSteps(store).length === 0);
  // The nodes delete a clone's data after its job.
  await pass(job, MAX_SECONDS, () => [...store.all("leftover")].every(({ GoneAt }) => GoneAt));
  await pass(job, SETTLE_SECONDS);
  assert.deepEqual(openSteps(store), [], point);
  assert.equal(store.count("job"), operationsOf(store).length, point);
  assert.deepEqual([...store.all("volume")].filter(reservationOf), [], point);
  const places = [...store.all("volume")].flatMap(({ Places }) => Places);
  assert.deepEqual(places.filter(({ Adopting }) => Adopting), [], point);
  assert.deepEqual([...store.all("service")].filter(({ Hold }) => Hold), [], point);
  return job.state();
}

/** Runs the job without a fault, and returns the points that it passes. */
async function pointsOf(contract: JobContract): Promise<string[]> {
  using job = await contract.setUp();
  const { store, leaderCalls } = job.world;
  const points = new Set<string>();
  const hasEnded = () => openSteps(store).length === 0;
  const kinds = new Set<string>();
  store.onApply((changes) => {
    for (const { table, object } of changes) if (table === "job") kinds.add(object.Kind);
  });
  leaderCalls.before = (call) => void (hasEnded() || points.add(pointOf(store, call)));
  await job.start();
  await pass(job, MAX_SECONDS, () => {
    // Jobs with calls pass each of their steps in a call.
    if (!hasEnded() && ![...points].some((point) => !point.endsWith("waits"))) {
      points.add(pointOf(store));
    }
    return hasEnded();
  });
  leaderCalls.before = () => undefined;
  assert.equal(await finalState(job, "without a fault"), contract.done);
  assert.deepEqual(contract.kinds.filter((kind) => !kinds.has(kind)), []);
  // The deployment that can follow a job is a job of its own.
  const [ownKind] = [...points][0]!.split(":");
  return [...points].filter((point) => point.startsWith(`${ownKind}:`));
}

/** Starts the job, and holds it at the point. The result lets the held call go on or fail. */
async function holdAt(job: JobCase, point: string): Promise<PromiseWithResolvers<void>> {
  const { store, leaderCalls } = job.world;
  const held = Promise.withResolvers<void>();
  held.promise.catch(() => {});
  let isHeld = false;
  leaderCalls.before = (call) => {
    if (isHeld || pointOf(store, call) !== point) return undefined;
    isHeld = true;
    return held.promise;
  };
  await job.start();
  const isThere = () => isHeld || pointOf(store) === point;
  await pass(job, MAX_SECONDS, isThere);
  assert.ok(isThere(), `the job does not reach ${point}`);
  return held;
}

function checkAfterNewLeader(contract: JobContract, state: string, point: string): void {
  if (contract.interrupted) assert.match(state, contract.interrupted, point);
  else assert.equal(state, contract.done, point);
}

const noAnswer = () => new FleetError("unavailable", "no answer");

Deno.test("every kind of job is under the contract", () => {
  const declared = FEATURES.flatMap(({ jobKinds = [] }) => jobKinds)
    .flatMap(({ schema }) => schema.entries.Kind.options);
  const covered = Object.values(JOB_CASES).flatMap(({ kinds }) => kinds);
  assert.deepEqual([...new Set(covered)].sort(), declared.sort());
});

for (const [name, contract] of Object.entries(JOB_CASES)) {
  Deno.test(`the contract of ${name}`, async (test) => {
    const points = await pointsOf(contract);

    await test.step("a second job does no harm, and a new leader finishes the first", async () => {
      for (const point of points) {
        using job = await contract.setUp();
        const held = await holdAt(job, point);
        const answer = await job.startSecond().then(() => "accepted", messageOf);
        assert.match(answer, contract.busy ?? /^accepted$/, `${point}: ${answer}`);
        job.world.stopLeading();
        held.reject(noAnswer());
        await job.world.lead();
        checkAfterNewLeader(contract, await finalState(job, point), point);
      }
    });

    await test.step("it ends after a power cut", async () => {
      for (const point of points) {
        using job = await contract.setUp();
        const { world } = job;
        const held = await holdAt(job, point);
        world.stopLeading();
        held.reject(noAnswer());
        job.cutPower();
        world.leaderCalls.before = (_, isWrite) => isWrite ? undefined : Promise.reject(noAnswer());
        await world.lead();
        await pass(job, BOOT_SECONDS);
        world.leaderCalls.before = () => undefined;
        checkAfterNewLeader(contract, await finalState(job, point), point);
      }
    });

    await test.step("a cancellation ends it, or is refused and lets it finish", async () => {
      for (const point of points) {
        using job = await contract.setUp();
        const held = await holdAt(job, point);
        const path = `/fleet/stacks/${contract.stack ?? "shop"}/jobs/cancel`;
        const outcomes = await job.world.ask<CancelOutcome[]>(path, {});
        assert.equal(outcomes.length, contract.isUnlisted ? 0 : 1, point);
        const isCancelled = outcomes[0]?.Outcome === "cancelled";
        // A cancelled job must end although its node never answers.
        if (!isCancelled || !point.includes("/ node")) held.resolve();
        const state = await finalState(job, point, isCancelled ? CANCEL_SECONDS : MAX_SECONDS);
        if (isCancelled) assert.match(state, contract.cancelled!, point);
        else assert.equal(state, contract.done, point);
      }
    });

    if (contract.skipsUpgrade) return;
    await test.step("it ends after an upgrade from the last release", async () => {
      for (const point of points) {
        using job = await contract.setUp();
        const held = await holdAt(job, point);
        job.world.stopLeading();
        held.reject(noAnswer());
        job.world.write(storeAsReleased);
        migrate(job.world);
        await job.world.lead();
        assert.equal(await finalState(job, point), contract.done, point);
      }
    });
  });
}
