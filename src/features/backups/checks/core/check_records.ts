/** The control methods for checks and repairs of the backup repository. */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import {
  checkOf,
  type CheckRequest,
  CHECKS,
  type Checks,
  currentCheck,
} from "../../records/model/repository_check.ts";
import { noRepository } from "../../repository/core/repository_access.ts";

/** The results of this many repositories are kept, for disks that are used in turn. */
const MAX_REPOSITORIES = 7;
const MAX_RECORD_CHARS = 140_000;
const MAX_PROBLEM_CHARS = 2_000;

/** Replaces the stored object with what `change` makes of it. The first change creates it. */
function updateChecks(tx: Transaction, change: (checks: Checks) => Checks): null {
  if (!tx.get("check", CHECKS)) tx.create("check", { ID: CHECKS, Repositories: [] });
  tx.update("check", change(tx.get("check", CHECKS)!));
  return null;
}

/**
 * Stores a person's request for a check or a repair. The same request again joins the running one.
 * @throws FleetError conflict
 */
export function requestCheck(
  { tx, newId }: ControlContext,
  { kind }: ControlArgs<"repository.check">,
): { id: string } {
  if (!findCluster(tx).BackupRepository) throw noRepository();
  const running = tx.get("check", CHECKS)?.Request;
  if (running?.Kind === kind) return { id: running.ID };
  if (running) {
    throw new FleetError(
      "conflict",
      "the repository is being checked or repaired: wait, or run fleet volume check --cancel",
    );
  }
  // The person gives up only the backups that are known as damaged now, and none found later.
  const damagedIds = currentCheck(tx)?.Damage?.Snapshots ?? [];
  const request: CheckRequest = {
    ID: newId(),
    Kind: kind,
    ...(kind === "forget" && { Forget: damagedIds }),
  };
  updateChecks(tx, (checks) => ({ ...checks, Request: request }));
  return { id: request.ID };
}

/** @throws FleetError not-found */
export function cancelCheck({ tx }: Pick<ControlContext, "tx">): null {
  const id = tx.get("check", CHECKS)?.Request?.ID;
  if (!id) throw new FleetError("not-found", "no check or repair of the repository is running");
  return updateChecks(tx, ({ Request: _cancelled, ...checks }) => ({
    ...checks,
    Answer: { ID: id, Problem: "it was cancelled" },
  }));
}

/**
 * Runs after the cluster was restored from a backup. It cancels the stored request, and empties the
 * lists of backups that a check must find, because both are out of date.
 */
export function dropCheck(tx: Transaction): void {
  if (tx.get("check", CHECKS)?.Request) cancelCheck({ tx });
  for (const repository of tx.get("check", CHECKS)?.Repositories ?? []) {
    recordInventory({ tx }, { id: repository.ID, inventory: [] });
  }
}

/** Replaces a repository's inventory: the backups that the next check must find there. */
export function recordInventory(
  { tx }: Pick<ControlContext, "tx">,
  { id, inventory }: ControlArgs<"repository.inventory">,
): null {
  const checks = tx.get("check", CHECKS);
  if (!checks) return null;
  const repositories = checks.Repositories.map((repository) =>
    repository.ID === id ? { ...repository, Inventory: inventory } : repository
  );
  tx.update("check", { ...checks, Repositories: repositories });
  return null;
}

/** Sets how much data checks read in a day. Without `bytes`, the default applies again. */
export function limitChecks(
  { tx }: ControlContext,
  { bytes }: ControlArgs<"repository.limit-checks">,
): null {
  return updateChecks(tx, ({ DailyBytes: _oldLimit, ...checks }) => {
    return bytes === undefined ? checks : { ...checks, DailyBytes: bytes };
  });
}

/**
 * Stores a node's result, and clears the last failure. A result without an inventory keeps the
 * stored one.
 * @throws FleetError invalid
 */
export function recordCheck(
  { tx }: ControlContext,
  { createdAt, check }: ControlArgs<"repository.checked">,
): null {
  if (JSON.stringify(check).length > MAX_RECORD_CHARS) {
    throw new FleetError("invalid", "the node's report on the repository is too long");
  }
  correctRepositoryId(tx, createdAt, check.ID);
  const inventory = check.Inventory ?? checkOf(tx, check.ID)?.Inventory ?? [];
  const result = { ...check, Inventory: inventory };
  return updateChecks(tx, ({ Failure: _cleared, ...checks }) => {
    const others = checks.Repositories.filter((repository) => repository.ID !== check.ID);
    return { ...checks, Repositories: [result, ...others].slice(0, MAX_REPOSITORIES) };
  });
}

/**
 * Stores restic's id of the repository that the check has opened. The stored id can be missing,
 * as without a key for nodes. It can also be wrong: while nodes use the person's password, that may
 * open another disk too. Does nothing if a person has set the repository anew during the check,
 * which changes its `CreatedAt`.
 */
function correctRepositoryId(tx: Transaction, createdAt: string, id: string): void {
  const cluster = findCluster(tx);
  const repository = cluster.BackupRepository;
  if (repository?.CreatedAt !== createdAt || repository.ID === id) return;
  tx.update("cluster", { ...cluster, BackupRepository: { ...repository, ID: id } });
}

/** Stores the end of a check or a repair, and answers the request that has started it, if any. */
export function endCheck(
  { tx }: ControlContext,
  { at, request: requestId, problem }: ControlArgs<"repository.check-ended">,
): null {
  const failure = problem?.slice(0, MAX_PROBLEM_CHARS);
  const attempt = failure ? { TriedAt: at, Failure: failure } : { TriedAt: at };
  return updateChecks(tx, ({ Request: request, ...checks }) => {
    if (!request) return { ...checks, ...attempt };
    // A request that has arrived meanwhile still waits for its own run.
    if (request.ID !== requestId) return { ...checks, ...attempt, Request: request };
    const answer = failure ? { ID: request.ID, Problem: failure } : { ID: request.ID };
    // A failed repair does not count as an attempt to check.
    if (failure && request.Kind !== "read") return { ...checks, Answer: answer };
    return { ...checks, ...attempt, Answer: answer };
  });
}
