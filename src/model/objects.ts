/**
 * The kernel's tables of the replicated store, and the type of object in each. Each feature adds
 * its own.
 */
import { Audit } from "./cluster/audit.ts";
import { Cluster } from "./cluster/cluster.ts";
import { Config } from "./files/config.ts";
import type { canonical } from "./json.ts";
import { Network } from "./networks/network.ts";
import { Node } from "./nodes/node.ts";
import { Secret } from "./files/secret.ts";
import { Service } from "./services/service.ts";
import { Task } from "./tasks/task.ts";
import { Protection } from "./domains/protection.ts";
import type { Volume } from "./data/volume.ts";
import { anyJobOf, type KindSchema, type StoredJob } from "./stored_job.ts";
import { perObject } from "../base/per_object.ts";

/** The kernel's replicated tables, with the schemas of their objects. */
const SCHEMAS = {
  cluster: Cluster,
  node: Node,
  service: Service,
  task: Task,
  network: Network,
  secret: Secret,
  config: Config,
  audit: Audit,
  protection: Protection,
} as const;

/** The object type of each table. A feature adds its own with `declare module`. */
export interface Objects {
  cluster: Cluster;
  node: Node;
  service: Service;
  task: Task;
  network: Network;
  secret: Secret;
  config: Config;
  audit: Audit;
  volume: Volume;
  protection: Protection;
  job: StoredJob;
}
export type TableName = keyof Objects;
export type Schemas = { readonly [T in TableName]?: Parameters<typeof canonical>[0] };

/** The schemas of all tables, in the order in which snapshots store them. */
export const schemasOf = perObject((features: readonly StoredFeature[]): Schemas => {
  const kinds = features.flatMap(({ jobKinds = [] }) => jobKinds);
  const job = anyJobOf(kinds.map(({ schema }) => schema));
  return Object.assign({ ...SCHEMAS, job }, ...features.map(({ tables }) => tables));
});

export const tablesIn = (schemas: Schemas): TableName[] => Object.keys(schemas) as TableName[];

/** What the store knows of a feature. Other parts of the kernel extend this with their hooks. */
export interface StoredFeature {
  readonly name: string;
  readonly tables: Schemas;
  readonly jobKinds?: readonly { readonly schema: KindSchema }[];
}
