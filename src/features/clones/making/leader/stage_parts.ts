/** Has the nodes put a clone's data in place, from whichever source its parts name. */
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { StepContext } from "@/src/features/backups/jobs/job_run.leader.ts";
import { repositoryAccess } from "@/src/features/backups/repository/core/repository_access.ts";
import { atOneMoment } from "@/src/features/backups/save/leader/shared_moment.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import {
  callWithRetries,
  type JobLink,
  onAllNodes,
  retrying,
} from "@/src/features/volumes/jobs/job_link.calls.ts";
import { replaceOnNodes } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { isFolder, isInside } from "@/src/model/data/task_data.ts";
import { timeText } from "@/src/model/meta.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Clone } from "@/src/model/stacks/clone.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { CLONE_CALLS } from "../../records/model/clone_calls.ts";
import { type ClonePart, replaceRequest } from "../../records/model/clone_draft.ts";

interface Staging {
  readonly clone: Clone;
  /** The clone's services. */
  readonly specs: readonly ServiceSpec[];
  /** The clone's own volumes and folders that they mount. */
  readonly mounted: readonly string[];
}

/** The parts that one node gets. */
interface Share {
  readonly nodeId: string;
  readonly parts: readonly ClonePart[];
}

/** `copiedMs` is the time at which the original's containers were thawed. */
export async function stageParts(
  run: StepContext,
  staging: Staging,
): Promise<{ copiedMs: number }> {
  const shares = [...Map.groupBy(run.job().Parts, ({ NodeID }) => NodeID)]
    .map(([nodeId, parts]) => ({ nodeId, parts }));
  await onAllNodes(run, shares, async ({ nodeId, parts }, link) => {
    const names = [...new Set([...staging.mounted, ...parts.map(({ Name }) => Name)])];
    const all = { clone: staging.clone.Name, names };
    await callWithRetries(link, nodeId, CLONE_CALLS["clone-delete"], all);
    await callWithRetries(link, nodeId, CLONE_CALLS["clone-free"], all);
  });
  await copyInPlaceData(run, shares);
  const copiedMs = run.clock.now();
  await onAllNodes(
    run,
    shares,
    // Without `stack`, the inner steps do not name the node a second time.
    (share, link) => putInPlace({ ...link, stack: undefined }, staging, share),
  );
  return { copiedMs };
}

/** Copies the parts that have a `From`, at one moment. */
async function copyInPlaceData(run: StepContext, all: readonly Share[]): Promise<void> {
  const shares = all
    .map(({ nodeId, parts }) => ({ nodeId, parts: parts.filter(({ From }) => From) }))
    .filter(({ parts }) => parts.length > 0);
  const [first] = shares;
  if (!first) return;
  // The plan sends data to another node only if all of it is on one node.
  const from = first.parts[0]!.From!;
  await retrying(
    run,
    from,
    () => from === first.nodeId ? copyOnNodes(run, shares) : send(run, from, first),
  );
}

async function copyOnNodes(run: StepContext, shares: readonly Share[]): Promise<void> {
  const moment = shares.length > 1 ? `${run.id}.${run.clock.now()}` : undefined;
  await atOneMoment(run, moment, shares, ({ nodeId, parts }, link, onProgress) => {
    const pairs = parts.map(({ Name, SavedAs }) => ({ from: SavedAs!, name: Name }));
    const options = { signal: link.signal, onProgress };
    return callNode(link, nodeId, CLONE_CALLS["clone-copy"], { parts: pairs, moment }, options);
  });
}

/** The same patch as for a standby copy: it reads while the app runs, and freezes for the rest. */
async function send(run: StepContext, from: string, { nodeId, parts }: Share): Promise<void> {
  await run.work.pass({
    names: parts.map(({ SavedAs }) => SavedAs!),
    as: parts.map(({ Name }) => Name),
    from,
    to: nodeId,
    store: "incoming",
    quiet: "freeze",
    at: timeText(run.clock.now()),
  }, run.signal);
}

/**
 * A copied folder can have a link to the original's files, at a path that the clone mounts. So outer
 * folders come first, and such links are removed before any inner folder is written.
 */
async function putInPlace(
  link: JobLink,
  staging: Staging,
  { nodeId, parts }: Share,
): Promise<void> {
  const { clone, mounted } = staging;
  const folders = [...new Set([...mounted, ...parts.map(({ Name }) => Name)])].filter(isFolder);
  const access = clone.Backup === undefined ? undefined : repositoryAccess(link.store);
  const labelsOf = (name: string) => volumeLabels(staging, name);
  let open = parts.filter(({ From, Snapshot, Time }) => From ?? Snapshot ?? Time);
  while (open.length > 0) {
    const inner = open.filter(({ Name }) => open.some((outer) => isInside(Name, outer.Name)));
    const outer = open.filter((part) => !inner.includes(part));
    const request = replaceRequest(outer, { at: timeText(link.clock.now()), access, labelsOf });
    await replaceOnNodes(link, "replace", [{ nodeId, request }]);
    const missing = await callWithRetries(link, nodeId, CLONE_CALLS["clone-confine"], {
      clone: clone.Name,
      names: folders,
    });
    open = inner.filter(({ Name }) => missing.includes(Name));
    for (const { Name: name, From } of inner.filter((part) => !open.includes(part))) {
      if (!From) continue;
      await callWithRetries(link, nodeId, DATA_CALLS["volume-drop"], { name, store: "incoming" });
    }
  }
}

/** A copied volume brings the original's labels along, and these take their place. */
function volumeLabels({ clone, specs }: Staging, name: string): Readonly<Record<string, string>> {
  const mount = specs.flatMap(mountsOf).find(({ Source }) => Source === name);
  return {
    ...mount?.VolumeOptions?.Labels,
    [STACK_LABEL]: clone.Name,
    [PROJECT_LABEL]: clone.Name,
  };
}
