/** The request for an operation, and its row in the table `job`. */
import { ConfigReference, SecretReference } from "@/src/model/containers/container_spec.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import type { metaFields } from "@/src/model/meta.ts";
import type { Readiness } from "@/src/model/services/readiness.ts";
import { Goal, recordId } from "../records/model/stack.ts";
import { commonJobFields } from "@/src/model/stored_job.ts";
import { findJob, jobsOfKind } from "@/src/model/job.ts";
import type { View } from "@/src/model/view.ts";

/** `wait` changes nothing. It follows services that start again after work on their data. */
const ASKED_KINDS = ["stop", "start", "restart", "wait"] as const;

const targetFields = {
  ID: str,
  /** What a start must reach. Without it, the service is done once its spec is changed. */
  Goal: opt(Goal),
  /** The time to reach the goal. By default, a start fails after 10 minutes without progress. */
  TimeoutSeconds: opt(uint),
  /** The node to which a restart moves the service, or on which a wait expects it. */
  NodeID: opt(str),
  /** The secrets and configs with which it starts. */
  Files: opt(obj({ Secrets: list(SecretReference), Configs: list(ConfigReference) })),
};

export const stopFields = {
  /** The time until a container is killed, in place of its own grace period. */
  GraceSeconds: opt(uint),
  /**
   * Makes the operation act as `docker compose` does. A stop then skips services that have ended by
   * themselves, and fails at a failed `pre_stop` hook. A restart keeps the containers, whatever the
   * service's update order is, and takes independent services together.
   */
  AsCompose: opt(bool),
};

const optionFields = {
  ...stopFields,
  /** A stop kills all containers at once, without their hooks. */
  Kills: opt(bool),
  /** A restart starts each new task first, where that is safe. */
  StartsFirst: opt(bool),
  /** Chosen by the client. A request that repeats it gets the first one's record, and no new turn. */
  Key: opt(str),
};

export const OperationRequest = obj({
  Kind: oneOf(ASKED_KINDS),
  Services: list(obj(targetFields)),
  ...optionFields,
});
export type OperationRequest = Infer<typeof OperationRequest>;

const Target = obj({
  ...targetFields,
  Name: str,
  /** The services of this operation that it depends on, also through others. */
  Needs: list(str),
  State: oneOf(["queued", "working", "done", "failed"]),
  /** When its turn came. */
  Since: opt(str),
  /** Whether the operation has changed it. */
  Changed: opt(bool),
  /** Whether a node that is down may still run it after its stop. */
  MayRunOn: opt(bool),
  /** What it waits for, or why it has failed. */
  Reason: opt(str),
  /**
   * Set with `Files` or `NodeID`: the index of the service's `SpecVersion` when the person's rights
   * were checked. The turn fails if the spec has changed since.
   */
  Spec: opt(int),
  /**
   * Set if the person may not mount the host's paths. The new containers then get the cluster's
   * copies of the project's files, and not the files themselves.
   */
  OnCopies: opt(bool),
});
export type Target = Infer<typeof Target>;

export const OPERATION_KINDS = [...ASKED_KINDS, "down"] as const;

/** Only a `down` has `Stack`. It removes the services for the stack's removal, which clients follow. */
export const Operation = obj({
  ...commonJobFields,
  Kind: oneOf(OPERATION_KINDS),
  /** In the order of their turns. */
  Services: list(Target),
  ...optionFields,
  /** The person who has asked, for the audit log. */
  Actor: str,
  /** The manager that received the request, for the audit log. */
  Via: str,
  Result: oneOf(["running", "done", "failed"]),
  Warnings: list(str),
});
export type Operation = Infer<typeof Operation>;
export type NewOperation = Omit<Operation, keyof typeof metaFields>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    /** Only until the migration. */
    operation: Operation;
  }
}

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind extends Record<typeof OPERATION_KINDS[number], Operation> {}
}

/** Those that have ended are included, for some minutes. */
export const operationsOf = (view: View): Operation[] => jobsOfKind(view, OPERATION_KINDS);

export const findOperation = (view: View, id: string): Operation | undefined =>
  findJob(view, id, OPERATION_KINDS);

/** The id of the operation that removes a stack's services. */
export const downId = (stack: string): string => `${recordId(stack, "down")}.stop`;

export const isStop = ({ Kind }: Pick<Operation, "Kind">): boolean =>
  Kind === "stop" || Kind === "down";

/** Why the operation has failed. */
export function failureOf(operation: NewOperation): string {
  const failed = operation.Services.filter(({ State }) => State === "failed");
  const reasons = failed.flatMap(({ Reason }) => Reason || []);
  return [...new Set(reasons)].join("\n");
}

/** The services whose turn has not come. */
export const queuedNames = ({ Services }: NewOperation): string[] =>
  Services.filter(({ State }) => State === "queued").map(({ Name }) => Name);

/**
 * The states of a service that a client can wait for after a deployment.
 * - `started`: all its replicas have started.
 * - `followed`: the services that share its namespaces have restarted after it.
 * - `settled`: the containers of removed replicas have ended, and the containers that must only be
 *   created exist.
 */
export const AWAITED = ["started", "followed", "settled"] as const;
export type Awaited = typeof AWAITED[number];

/** Whether a service has reached the state that a command waits for. */
export interface Verdict {
  /** `unmet`: it has started, but fails another service's `depends_on`. */
  readonly Result: "waiting" | "met" | "unmet" | "failed";
  /** The warnings if the goal is met, and else the cause. */
  readonly Lines: readonly string[];
}

export interface ReadinessAnswer {
  /** A hash of `Services`. A client sends it back to wait for the next change. */
  readonly Mark: number;
  readonly Services: readonly (Readiness & Verdict & { readonly ID: string })[];
}
