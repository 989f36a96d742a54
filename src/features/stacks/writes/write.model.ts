/** The calls with which a deployment changes services, networks, secrets and configs. */
import { ConfigSpec } from "@/src/model/files/config.ts";
import {
  bool,
  type Infer,
  int,
  labels,
  list,
  obj,
  oneOf,
  opt,
  str,
  variant,
} from "@/src/model/json.ts";
import { NetworkSpec } from "@/src/model/networks/network.ts";
import { SecretSpec } from "@/src/model/files/secret.ts";
import { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { UPDATE_ORDERS } from "@/src/model/services/service.ts";

const call = <const M extends string, A extends Parameters<typeof obj>[0]>(method: M, args: A) =>
  obj({ method: oneOf([method]), args: obj(args) });
/** The object to change, and its version at the time of the plan. */
const existing = { id: str, version: int };
/** Gives a secret or config new data. Its services are updated too, but not the ids in `except`. */
const rotation = { ...existing, data: str, labels: opt(labels), except: list(str) };

/** One change of a deployment. Services name their networks, secrets and configs, without ids. */
export const Write = variant("method", [
  call("service.create", { spec: ServiceSpec }),
  call("service.update", {
    ...existing,
    spec: ServiceSpec,
    order: opt(oneOf(UPDATE_ORDERS)),
    /** If true, new containers mount the cluster's copies in place of the project's own files. */
    onCopies: opt(bool),
  }),
  call("service.remove", { id: str }),
  call("network.create", { spec: NetworkSpec }),
  call("network.remove", { id: str }),
  call("secret.create", { spec: SecretSpec }),
  call("secret.update", { ...existing, spec: SecretSpec }),
  call("secret.rotate", rotation),
  call("config.create", { spec: ConfigSpec }),
  call("config.update", { ...existing, spec: ConfigSpec }),
  call("config.rotate", rotation),
]);
export type Write = Infer<typeof Write>;

/** A subnet that a node still reports, although it no longer has it. */
export interface FreedSubnet {
  readonly nodeId: string;
  readonly subnet: string;
}
