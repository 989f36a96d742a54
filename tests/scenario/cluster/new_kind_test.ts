/** A new kind of job takes one file, `toy_job.ts`, and one line of its feature. */
import assert from "node:assert/strict";
import { abortable } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { Group } from "@/src/base/group.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { cancelJob, putJob } from "@/src/core/control/jobs.ts";
import { decodeChanges } from "@/src/core/store/codec.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { Feature } from "@/src/features/feature.ts";
import { jobs } from "@/src/features/jobs/feature.ts";
import { listJobs } from "@/src/features/jobs/listing.core.ts";
import { jobTitle } from "@/src/model/job.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { JobWatch } from "@/src/roles/manager/job_watch.ts";
import { Writer } from "@/src/roles/manager/writer.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { toyJob } from "./toy_job.ts";

const toys: Feature = { name: "toys", tables: {}, jobKinds: [toyJob] };

interface Call {
  readonly nodeId: string;
  readonly signal: AbortSignal;
  readonly answer: PromiseWithResolvers<unknown>;
}

/** A store with the feature, and a leader whose calls to nodes wait for the test's answer. */
class World {
  readonly clock = new ManualClock();
  readonly store = new MemoryStore([...FEATURES, toys]);
  readonly calls: Call[] = [];
  readonly writer = new Writer({ store: this.store, clock: this.clock, proposer: this });
  #group = new Group();

  propose(entry: Uint8Array): Promise<number> {
    const { store } = this;
    store.apply(store.index + 1, decodeChanges(entry, store.features));
    return Promise.resolve(store.index);
  }

  async lead(): Promise<void> {
    await this.#group.stop();
    const group = this.#group = new Group();
    const { store, writer, clock } = this;
    const ask = (nodeId: string, _path: string, signal: AbortSignal) => {
      const answer = Promise.withResolvers<unknown>();
      this.calls.push({ nodeId, signal, answer });
      return abortable(answer.promise, signal);
    };
    const jobWatch = new JobWatch({ clock });
    const leader = { store, writer, clock, logger: silentLogger, group, jobWatch, ask };
    jobs.lead!(leader as unknown as Leader, {});
    await clock.settle();
  }

  async answer(error?: FleetError): Promise<void> {
    const { answer } = this.calls.at(-1)!;
    if (error) answer.reject(error);
    else answer.resolve({});
    await this.clock.settle();
  }

  asked(): string[] {
    return this.calls.map(({ nodeId }) => nodeId);
  }

  listed(): string[] {
    return listJobs(this.store, this.clock.now())
      .map((job) => `${jobTitle(job)}: ${job.Problem ?? job.Step}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#group.stop();
  }
}

async function withToyJob(): Promise<World> {
  const world = new World();
  await world.lead();
  await world.writer.write((tx) =>
    putJob(tx, { ID: "j1", Kind: "toy", Stack: "shop", Visited: [] })
  );
  await world.clock.settle();
  return world;
}

Deno.test("a new kind is listed, and a new leader goes on with its open step", async () => {
  await using world = await withToyJob();
  assert.deepEqual(world.listed(), ["toy of shop: has visited 0 of 2 nodes"]);
  await world.answer();
  await world.lead();
  assert.deepEqual(world.asked(), ["n1", "n2", "n2"]);
  assert.deepEqual(world.listed(), ["toy of shop: has visited 1 of 2 nodes"]);
  await world.answer();
  assert.deepEqual(world.listed(), []);
});

Deno.test("cancelling a new kind aborts its step, and no other begins", async () => {
  await using world = await withToyJob();
  const { effect } = await world.writer.write((tx) =>
    cancelJob({ tx } as ControlContext, { name: "shop", job: "j1" })
  );
  await world.answer();
  assert.equal(effect, "no further node is visited");
  assert.ok(world.calls[0]!.signal.aborted);
  assert.deepEqual([world.asked(), world.listed()], [["n1"], []]);
});

Deno.test("a new kind shows its problem and tries again, until an error ends it", async () => {
  await using world = await withToyJob();
  await world.answer(new FleetError("unavailable", "n1 does not answer"));
  assert.deepEqual(world.listed(), ["toy of shop: n1 does not answer"]);
  await world.clock.advance(15_000);
  await world.answer(new FleetError("invalid", "n1 refuses"));
  assert.deepEqual([world.asked(), world.listed()], [["n1", "n1"], []]);
});
