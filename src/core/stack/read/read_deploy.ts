/**
 * Reads a service's `deploy` section: its mode, replicas, placement, resources and the policies for
 * restarts and updates.
 */
import type { Cursor } from "../yaml/cursor.ts";
import { bytes, count, duration, type Readers, readFields, strings, text } from "../yaml/keys.ts";
import { readTexts } from "./read_texts.ts";
import type { Deploy, Rollout } from "../stack_file.ts";
import { readReservedDevices } from "./read_device_requests.ts";

const MODES = ["replicated", "global", "replicated-job", "global-job"];

/** Docker Compose also takes the values of `restart` as a policy's condition. */
const RESTART_WORDS: ReadonlyMap<unknown, "none" | "any"> = new Map([
  ["no", "none"],
  ["always", "any"],
  ["unless-stopped", "any"],
]);

export const DEPLOY_READERS: Readers<Deploy> = {
  endpoint_mode: (at) => at.word("vip", "dnsrr"),
  labels: readTexts,
  mode: (at) => at.word(...MODES),
  placement: readPlacement,
  replicas: count,
  resources: readResources,
  restart_policy: readRestartPolicy,
  rollback_config: (at) => readRollout(at, ["pause", "continue"]),
  update_config: (at) => readRollout(at, ["pause", "continue", "rollback"]),
};

/** @throws FleetError invalid */
export function readDeploy(at: Cursor): Deploy {
  const deploy = readFields(at, DEPLOY_READERS);
  const { mode } = deploy;
  if (deploy.replicas !== undefined && (mode === "global" || mode === "global-job")) {
    at.child("replicas").fail(`cannot be set with mode ${mode}: every node runs one`);
  }
  return deploy;
}

function readRollout(at: Cursor, failureActions: readonly string[]): Rollout {
  return readFields<Rollout>(at, {
    delay: duration,
    failure_action: (value) => value.word(...failureActions),
    max_failure_ratio: (value) => value.number(),
    monitor: duration,
    order: (value) => value.word("stop-first", "start-first"),
    parallelism: count,
  });
}

function readResources(at: Cursor): Deploy["resources"] {
  const cpus = (value: Cursor) => value.nanoCpus();
  return readFields(at, {
    limits: (value) =>
      readFields(value, { cpus, memory: bytes, pids: (limit) => limit.integer(-1) }),
    reservations: (value) =>
      readFields(value, {
        cpus,
        devices: readReservedDevices,
        generic_resources: (list) => list.items().map(readGenericResource),
        memory: bytes,
      }),
  });
}

function readGenericResource(at: Cursor): { kind: string; value: number } {
  const fields = readFields(at, {
    discrete_resource_spec: (spec) => readFields(spec, { kind: text, value: count }),
  });
  const { kind, value = 0 } = fields.discrete_resource_spec ?? {};
  return kind ? { kind, value } : at.fail("needs a discrete_resource_spec with kind and value");
}

function readRestartPolicy(at: Cursor): Deploy["restart_policy"] {
  return readFields(at, {
    condition: (value) =>
      RESTART_WORDS.get(value.value === false ? "no" : value.value) ??
        value.word("none", "on-failure", "any"),
    delay: duration,
    max_attempts: count,
    window: duration,
  });
}

function readPlacement(at: Cursor): Deploy["placement"] {
  const preference = (item: Cursor) =>
    readFields(item, { spread: text }).spread ?? item.fail("needs spread");
  return readFields(at, {
    constraints: strings,
    max_replicas_per_node: count,
    preferences: (list) => list.items().map(preference),
  });
}
