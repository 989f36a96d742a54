import { Audit } from "./audit.ts";
import { Certificate } from "../features/domains/model/certificate.ts";
import { Cluster } from "./cluster.ts";
import { Config } from "./config.ts";
import { Image } from "../features/images/model/image.ts";
import { canonical } from "./json.ts";
import { Network } from "./network.ts";
import { Node } from "./node.ts";
import { Repo } from "../features/repos/model/repo.ts";
import { Secret } from "./secret.ts";
import { Service } from "./service.ts";
import { Task } from "./task.ts";
import { User } from "../features/accounts/model/user.ts";
import { Volume } from "./volume.ts";

/** The replicated tables, with the schemas of their objects. */
export const SCHEMAS = {
  cluster: Cluster,
  node: Node,
  service: Service,
  task: Task,
  network: Network,
  secret: Secret,
  config: Config,
  audit: Audit,
  image: Image,
  volume: Volume,
  repo: Repo,
  certificate: Certificate,
  user: User,
} as const;

/** The object type of each table. */
export interface Objects {
  cluster: Cluster;
  node: Node;
  service: Service;
  task: Task;
  network: Network;
  secret: Secret;
  config: Config;
  audit: Audit;
  image: Image;
  volume: Volume;
  repo: Repo;
  certificate: Certificate;
  user: User;
}
export type TableName = keyof Objects;
export const TABLES = Object.keys(SCHEMAS) as TableName[];

/** `object` with its fields in the order in which the raft log and snapshots store them. */
export function canonicalObject<T extends TableName>(table: T, object: Objects[T]): Objects[T] {
  return canonical(SCHEMAS[table], object) as Objects[T];
}
