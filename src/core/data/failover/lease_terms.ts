/** Decides which leases the leader gives. */
import type { LeasedData, NodeLease } from "../../../model/data/lease.ts";
import type { Node } from "../../../model/nodes/node.ts";
import type { View } from "../../../model/view.ts";
import { type CopiedSet, copiedSets } from "./copied_sets.ts";
import { MIN_FAILOVER_MS, MIN_WITNESSES } from "./lease.ts";
import { chooseWitnesses, readyNodes } from "./witnesses.ts";

/**
 * A lease is a part of its node's record, which must fit into one entry of the log. This is room for
 * all volumes of a cluster, unless their names have over 40 characters on average.
 */
const MAX_LEASE_CHARS = 750_000;

export type Terms = Pick<NodeLease, "Data" | "Witnesses">;

/** New terms for a node. Terms without data withdraw its lease. */
export interface LeaseChange {
  readonly nodeId: string;
  readonly terms: Terms;
}

/**
 * The ready nodes whose lease must change or is not confirmed yet.
 * @param unfit ids of nodes that have failed to become witnesses
 */
export function leaseChanges(view: View, nowMs: number, unfit: ReadonlySet<string>): LeaseChange[] {
  // `TakeOverMs` is the time until an automatic failover, and 0 turns it off.
  const sets = Map.groupBy(
    copiedSets(view).filter(({ plan }) => plan.TakeOverMs > 0),
    ({ from }) => from,
  );
  const nodes = readyNodes(view, ({ ID, Lease }) => sets.has(ID) || Lease !== undefined);
  return nodes.flatMap((node) => {
    const terms = wantedTerms(view, node, sets.get(node.ID) ?? [], { nowMs, unfit });
    const isWanted = terms.Witnesses.length >= MIN_WITNESSES;
    const isDone = node.Lease ? node.Lease.Confirmed && hasTerms(node.Lease, terms) : !isWanted;
    return isDone ? [] : [{ nodeId: node.ID, terms }];
  });
}

/** The terms for a node with these sets. They are empty if the node has too few witnesses. */
function wantedTerms(
  view: View,
  node: Node,
  sets: readonly CopiedSet[],
  { nowMs, unfit }: { readonly nowMs: number; readonly unfit: ReadonlySet<string> },
): Terms {
  const Data = outlastsManagers(view, node) ? [] : leasedData(sets);
  const Witnesses = Data.length > 0 ? chooseWitnesses(view, node, nowMs, unfit) : [];
  return Witnesses.length >= MIN_WITNESSES ? { Data, Witnesses } : { Data: [], Witnesses: [] };
}

/**
 * Whether the node stays on while a shutdown ends the managers' majority. Nothing can fail over
 * without them, so a lease would only stop the node's tasks once its witnesses are off too.
 */
export function outlastsManagers(view: View, node: Node): boolean {
  const isShuttingDown = ({ Stopping }: Node) => Stopping === "shutdown";
  const managers = [...view.all("node")].filter(({ Role }) => Role === "manager");
  const isUp = ({ Status }: Node) => Status.State !== "down";
  const staying = managers.filter((manager) => isUp(manager) && !isShuttingDown(manager));
  const isLeaving = (manager: Node) => isUp(manager) && isShuttingDown(manager);
  return !isShuttingDown(node) && managers.some(isLeaving) && staying.length <= managers.length / 2;
}

export const hasTerms = (lease: Terms, terms: Terms): boolean =>
  comparableText(lease) === comparableText(terms);

const comparableText = ({ Data, Witnesses }: Terms) =>
  JSON.stringify([
    Data.map(({ Name, TakeOverMs }) => [Name, TakeOverMs]),
    Witnesses.map(({ NodeID, Addr }) => [NodeID, Addr]),
  ]);

function leasedData(sets: readonly CopiedSet[]): LeasedData[] {
  const data = sets.flatMap(({ names, plan }) =>
    names.map((Name) => ({ Name, TakeOverMs: Math.max(plan.TakeOverMs, MIN_FAILOVER_MS) }))
  );
  const fitting: LeasedData[] = [];
  let chars = 0;
  for (const entry of data) {
    chars += JSON.stringify(entry).length;
    if (chars > MAX_LEASE_CHARS) break;
    fitting.push(entry);
  }
  return fitting.sort((a, b) => a.Name < b.Name ? -1 : 1);
}

/** Whether the set's node has confirmed a lease for its present plan and witnesses. */
export function hasCurrentLease(view: View, set: CopiedSet, nowMs: number): boolean {
  const node = view.get("node", set.from);
  if (!node?.Lease?.Confirmed || set.plan.TakeOverMs === 0) return false;
  const Data = node.Lease.Data.filter(({ Name }) => set.names.includes(Name));
  const wanted = { Data: leasedData([set]), Witnesses: chooseWitnesses(view, node, nowMs) };
  return hasTerms({ ...node.Lease, Data }, wanted);
}
