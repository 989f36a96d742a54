import type { Group } from "../../base/group.ts";
import type { Random } from "../../base/random.ts";
import type { MemoryStore } from "../../core/store/memory_store.ts";
import type { Issuer } from "../../model/cluster/cluster.ts";
import { type ControlLoopOptions, type Reconciler, runControlLoop } from "./control_loop.ts";
import {
  allocatorReconciler,
  attachmentReconciler,
  auditReconciler,
  enforcerReconciler,
  nextSubnetReconciler,
  orchestratorReconciler,
  reaperReconciler,
  rootRotationReconciler,
  schedulerReconciler,
  supersededReconciler,
} from "./reconcilers.ts";
import { rebalanceReconciler } from "./rebalancer.ts";
import { networkKeysReconciler } from "./network_keys.ts";
import { heldByGate } from "./gated_work.ts";
import type { Writer } from "./writer.ts";
import type { StoredFeature } from "../../model/objects.ts";
import type { MeasuredRuntime } from "../runtime.ts";

/** What a feature adds to the control loops. */
export interface LoopFeature extends StoredFeature {
  reconcilers?(random: Random): readonly Reconciler[];
}

export interface ControlLoopsOptions extends MeasuredRuntime {
  readonly store: MemoryStore;
  readonly writer: Writer;
  readonly random: Random;
  /** Digest of a root certificate, in the format used in join tokens. */
  readonly caDigest: (caPem: string) => string;
  /** Returns the issuer that appears in certificates signed by the root certificate `caPem`. */
  readonly caIssuer: (caPem: string) => Issuer;
}

export function startControlLoops(group: Group, options: ControlLoopsOptions): void {
  const { store, writer, clock, random, logger, meter, tracer, caDigest, caIssuer } = options;
  const features: readonly LoopFeature[] = store.features;
  const reconcilers: Reconciler[] = [
    allocatorReconciler(logger),
    nextSubnetReconciler(),
    attachmentReconciler(),
    orchestratorReconciler(random),
    schedulerReconciler(),
    reaperReconciler(random),
    supersededReconciler(),
    ...features.flatMap((feature) => feature.reconcilers?.(random) ?? []).map(heldByGate),
    enforcerReconciler(random),
    auditReconciler(),
    networkKeysReconciler(random),
    rebalanceReconciler(random),
    rootRotationReconciler(
      { caDigest, issuerOf: caIssuer, randomBytes: (n) => random.bytes(n) },
      logger,
    ),
  ];
  const commit: ControlLoopOptions["commit"] = (changes, check, signal) =>
    writer.write((tx) => {
      check(tx);
      for (const change of changes) tx.perform(change);
    }, signal);
  for (const reconciler of reconcilers) {
    const loop = { reconciler, store, commit, early: writer.early, clock, logger, meter, tracer };
    group.go(reconciler.name, (signal) => runControlLoop(loop, signal));
  }
}
