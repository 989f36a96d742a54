import type { OwnImage } from "../../model/images/own_image.ts";
import type { Objects, StoredFeature, TableName } from "../../model/objects.ts";
import type { Service } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import type { Transaction } from "../store/transaction.ts";
import type { Asker, ControlContext } from "./context.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "./methods.ts";
import type { Config } from "../../model/files/config.ts";

export type Handlers<Names extends ControlMethod = ControlMethod> = {
  readonly [M in Names]: (
    context: ControlContext,
    args: ControlArgs<M>,
    asker?: Asker,
  ) => ControlResult<M>;
};

type Context = Pick<ControlContext, "tx" | "newId">;

export interface Settled {
  /** Fields to store with the service. */
  readonly stored: Partial<Service>;
  readonly warnings: readonly string[];
}

export interface DataOnNode {
  readonly name: string;
  readonly nodeId: string;
}

/** One of the two objects is undefined after a creation or a removal. */
export type ChangesOf<T> = (before: T | undefined, after: T | undefined) => readonly string[];

/** What a feature adds to the changes that people can request. */
export interface ControlFeature extends StoredFeature {
  readonly methods?: Partial<Handlers>;
  /** For the first word of methods without an `id`: what the audit log names as their object. */
  readonly audited?: Readonly<Record<string, "name" | "cluster">>;
  /** For objects of these tables: what a method has changed, in the words of the audit log. */
  readonly changesOf?: { readonly [T in TableName]?: ChangesOf<Objects[T]> };
  /** Runs before the ports of a service's new spec are checked. */
  makeRoom?(context: Pick<Context, "tx">, spec: ServiceSpec, id: string): void;
  /** Runs before a service's new spec is stored. @throws FleetError to refuse the spec */
  settle?(context: Context, spec: ServiceSpec, id: string): Settled;
  /** Runs after `actor` has updated or removed a service with a request of its own. */
  afterEdit?(tx: Transaction, before: Service, actor: string): void;
  /** Runs before a service is removed, whoever has asked for that. */
  beforeRemoval?(tx: Transaction, service: Service): void;
  afterConfigRemoval?(tx: Transaction, config: Config): void;
  /** Lets tasks start without data that its node has lost. */
  giveUpData?(context: ControlContext, data: DataOnNode, asker?: Asker): void;
  /**
   * Runs before a standby copy of the time `at` replaces the data `names`.
   * @throws FleetError to refuse the failover
   */
  beforeFailover?(context: ControlContext, copy: { names: readonly string[]; at: string }): void;
  /** Corrects what may have changed since the backup from which the cluster was restored. */
  afterRestore?(tx: Transaction): void;
  /** Moves the stored times from which the feature counts, because the cluster's time steps. */
  afterClockStep?(tx: Transaction, stepMs: number): void;
  /** The images of services that no other registry has, so that backups must keep them. */
  ownImages?(view: View): OwnImage[];
  /** Runs after all machines were lost. The only node has got `files` of those images back. */
  afterLoss?(tx: Transaction, nodeId: string, files: ReadonlySet<string>): void;
  /** Whether some people may change only their own stacks. */
  separatesStacks?(view: View): boolean;
}

export const controlFeatures = (view: View): readonly ControlFeature[] =>
  view.features as readonly ControlFeature[];

export function makeRoom(context: Pick<Context, "tx">, spec: ServiceSpec, id: string): void {
  for (const feature of controlFeatures(context.tx)) feature.makeRoom?.(context, spec, id);
}

export function giveUpData(
  context: ControlContext,
  all: readonly DataOnNode[],
  asker?: Asker,
): void {
  for (const feature of controlFeatures(context.tx)) {
    for (const data of all) feature.giveUpData?.(context, data, asker);
  }
}

export function settleFeatures(context: Context, spec: ServiceSpec, id: string): Settled {
  const all = controlFeatures(context.tx).flatMap((one) => one.settle?.(context, spec, id) ?? []);
  return {
    stored: Object.assign({}, ...all.map(({ stored }) => stored)),
    warnings: all.flatMap(({ warnings }) => warnings),
  };
}
