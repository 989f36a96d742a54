/**
 * Rehearses a deployment's writes. It runs the real control methods with the person's rights, so it
 * finds every refusal.
 */
import { authorised } from "@/src/core/access/changes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { SubnetOnNode } from "@/src/core/allocator/subnets.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { type DataOnNode, giveUpData } from "@/src/core/control/feature.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { withoutSubnets } from "@/src/core/control/networks.ts";
import { perform } from "@/src/core/control/perform.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Person } from "@/src/model/access/person.ts";
import { modeOf } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { withCurrentIds } from "./writes.ts";
import type { FreedSubnet, Write } from "../write.model.ts";

export interface Rehearsal {
  /** The cluster as it would be afterwards. */
  readonly after: Transaction;
  /**
   * The writes for the leader. The check of a person's rights can add to a write, for example a
   * mark on a volume that the node must still check.
   */
  readonly writes: readonly Write[];
  /** What the person may not do. */
  readonly forbidden: readonly FleetError[];
  /** Why writes fail, whatever the person's rights are. */
  readonly impossible: readonly FleetError[];
  readonly warnings: readonly string[];
  /**
   * The errors of `impossible` that say that a node already uses a subnet. They may be wrong,
   * because a node's report of its subnets can be outdated.
   */
  readonly clashesToRecheck: readonly SubnetOnNode[];
}

interface Circumstances {
  /** Undefined for a client with all rights. */
  readonly person: Person | undefined;
  readonly nowMs: number;
  /** The subnets that count as free, although nodes still report them. */
  readonly freed?: readonly FreedSubnet[];
  /** The lost data without which the person lets the services start. */
  readonly givenUp?: readonly DataOnNode[];
}

/**
 * Tries the writes.
 * @throws FleetError out-of-sequence if an object has changed since the plan
 */
export function rehearse(
  view: View,
  planned: readonly Write[],
  { person, nowMs, freed = [], givenUp = [] }: Circumstances,
): Rehearsal {
  const after = new Transaction(view, nowMs);
  for (const { nodeId, subnet } of freed) withoutSubnets(after, nodeId, [subnet]);
  const writes: Write[] = [];
  const forbidden: FleetError[] = [];
  const impossible: FleetError[] = [];
  const warnings: string[] = [];
  let idCount = 0;
  const newId = (): string => `planned${++idCount}`;
  // Set once a network, secret or config is refused. The services that use it would fail too, and
  // only repeat that refusal, so later errors are not listed.
  let hidesLaterErrors = false;
  for (const plannedWrite of planned) {
    const { write, refusal } = withRights(after, person, withCurrentIds(after, plannedWrite));
    writes.push(write);
    if (refusal) forbidden.push(refusal);
    const result = tryWrite(after, write, newId);
    if (!(result instanceof FleetError)) {
      warnings.push(...result);
    } else if (!hidesLaterErrors) {
      impossible.push(result);
      hidesLaterErrors = !write.method.startsWith("service.");
    }
  }
  giveUpData({ tx: after, nowMs: after.nowMs } as ControlContext, givenUp);
  const clashesToRecheck = impossible.filter((error) => error instanceof SubnetOnNode);
  return { after, writes, forbidden, impossible, warnings, clashesToRecheck };
}

/**
 * The write as the check of rights returns it. A forbidden write stays as it is, with a refusal.
 */
function withRights(
  view: View,
  person: Person | undefined,
  write: Write,
): { readonly write: Write; readonly refusal?: FleetError } {
  if (!person) return { write };
  try {
    const args = authorised(view, person, write.method, write.args);
    return { write: { ...write, args } as Write };
  } catch (error) {
    return { write, refusal: asRefusal(error) };
  }
}

/** Makes the write in `after`, and returns its warnings. A refused write returns its error. */
function tryWrite(after: Transaction, write: Write, newId: () => string): string[] | FleetError {
  // Each write has a transaction of its own, so that a refused write leaves nothing behind.
  const tx = new Transaction(after, after.nowMs);
  try {
    if (write.method === "service.update") checkMode(tx, write.args);
    const context = { tx, nowMs: tx.nowMs, newId } as ControlContext;
    const result = perform(context, write.method, write.args) as
      | { warnings?: string[]; warning?: string }
      | null;
    after.absorb(tx);
    const warnings = result?.warnings ?? [];
    return result?.warning ? [...warnings, result.warning] : warnings;
  } catch (error) {
    return asRefusal(error);
  }
}

/**
 * Returns `error` if it is a refusal. Throws it again if it is a bug, or says that the plan is
 * outdated.
 */
function asRefusal(error: unknown): FleetError {
  if (error instanceof FleetError && error.kind !== "out-of-sequence") return error;
  throw error;
}

/**
 * Refuses a change of a service's mode. The control method would refuse it too, but in Docker's
 * words, which name neither the service nor a remedy.
 */
function checkMode(view: View, { id, spec }: ControlArgs<"service.update">): void {
  const current = view.get("service", id)?.Spec;
  if (!current || modeOf(current) === modeOf(spec)) return;
  throw new FleetError(
    "unimplemented",
    `service mode change is not allowed: to make ${current.Name} ${modeOf(spec)}, ` +
      `remove it with "fleet service rm ${current.Name}", which keeps its data, and deploy again`,
  );
}

/** The check of a person's rights compares each service with all others, and blocks the agent. */
const MAX_CHECKED = 250;

/**
 * Limits the number of services in a stack of a person who is no administrator.
 * @throws FleetError forbidden
 */
export function checkSize(stack: string, services: number, person: Person | undefined): void {
  if (!person || person.role === "administrator" || services <= MAX_CHECKED) return;
  throw new FleetError(
    "forbidden",
    `the stack ${stack} has more than ${MAX_CHECKED} services: split it, or ask an administrator`,
  );
}
