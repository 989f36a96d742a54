/** Watches for the moment at which a proof must end, so that it is in no live app's way. */
import { sleep } from "@/src/base/clock.ts";
import { runningJobs } from "@/src/core/control/jobs.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { KERNEL_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { type Job, jobTitle } from "@/src/model/job.ts";
import { isProofClone } from "@/src/model/stacks/clone.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { interrupted, type Objection, unprovable } from "../core/data_verdict.ts";
import type { CloneRun } from "./examine_clone.ts";

const POLL_MS = 2_000;
/** A clone starts only if it leaves a tenth of the memory free. It ends at half of that. */
const LEAST_FREE_MEMORY = 0.05;
/** These jobs need no room or memory that the clone could have taken. */
const HARMLESS_KINDS: readonly Job["Kind"][] = ["backup", "check", "removal", "proof"];

/** Returns why the proof must end. @throws once the run's signal is aborted */
export async function untilDisturbed(run: CloneRun): Promise<Objection> {
  for (;;) {
    await sleep(run.clock, POLL_MS, run.signal);
    const reason = jobToYieldTo(run);
    if (reason) return reason;
    for (const nodeId of nodesOfClone(run)) {
      const trouble = await troubleOn(run, nodeId);
      if (trouble) return trouble;
    }
  }
}

/** A proof that a person waits for goes on. */
function jobToYieldTo({ store, job }: CloneRun): Objection | undefined {
  if (!job().Scheduled) return undefined;
  const other = runningJobs(store)
    .find(({ Kind, Stack }) => !HARMLESS_KINDS.includes(Kind) && !isProofClone(store, Stack));
  return other && interrupted(`it has made way for the ${jobTitle(other)}`);
}

function nodesOfClone({ store, stack, job }: CloneRun): Set<string> {
  const tasks = servicesOf(store, stack).flatMap(({ ID }) => [...store.tasksOfService(ID)]);
  return new Set([...job().Parts, ...tasks].flatMap(({ NodeID }) => NodeID ?? []));
}

async function troubleOn(run: CloneRun, nodeId: string): Promise<Objection | undefined> {
  const { store } = run;
  const name = nameOfNode(store, nodeId);
  if (!isReady(store, nodeId)) return interrupted(`${name} is down`);
  const { Spec, Description } = store.get("node", nodeId)!;
  if (Spec.Availability === "drain") return interrupted(`${name} is drained`);
  // The answers to these calls must not hide that the job's own work hangs.
  const link = { ...run, watch: undefined };
  const usage = await callNode(link, nodeId, KERNEL_CALLS.usage, { quick: 1 }, run)
    .catch(() => undefined);
  const totalBytes = Description?.Resources?.MemoryBytes ?? Infinity;
  const isShort = usage && usage.Memory > totalBytes * (1 - LEAST_FREE_MEMORY);
  return isShort ? unprovable(`the memory of ${name} has run short`) : undefined;
}
