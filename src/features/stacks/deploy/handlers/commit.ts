/**
 * Hands a planned deployment to the leader, normally as one entry of the Raft log. Writes that do
 * not fit "go ahead" in entries of their own: first secrets and configs, because no service uses
 * them yet.
 */
import type { Backend } from "@/src/api/backend.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { kindOf, withCause } from "@/src/base/errors.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Write } from "../../writes/write.model.ts";
import type { DeployAnswer } from "../../request/request.model.ts";
import type { Deployment } from "../../records/model/stack.ts";
import { clientOf, KEEP_MS } from "../../one_offs/life_cycle.core.ts";
import type { RunRequest } from "../../request/run_request.model.ts";
import { bounded, bytesOf } from "../../versions/core/keep_version.ts";

/** The room for the writes and the version in one entry of the log, which has 1.5 MiB. */
const ROOM_BYTES = 1200 * 1024;
/** Small writes that go ahead share an entry up to this size. */
const BATCH_BYTES = 256 * 1024;
/** The room for a write's record in the audit log. */
const AUDIT_BYTES = 1024;

type DeployArguments = ControlArgs<"stack.deploy">;

/** Stores an ordinary deployment. If only a part of it is made, the history records that. */
export async function commit(
  backend: Backend,
  args: DeployArguments,
  signal: AbortSignal,
): Promise<{ number: number; deployment: Deployment }> {
  const { name, writes = [], freed = [], basedOn = 0, home, claimsVolumes = false } = args;
  const excessBytes = entryBytes(args) - ROOM_BYTES;
  signal.throwIfAborted();
  if (excessBytes <= 0) return await backend.call("stack.deploy", args);
  try {
    const batches = batchesAhead(writes, excessBytes);
    for (const batch of batches) {
      const ahead = { name, writes: batch, freed, basedOn, claimsVolumes, ...(home && { home }) };
      await backend.call("stack.write", ahead);
    }
    const done = new Set(batches.flat());
    const rest = writes.filter((write) => !done.has(write));
    return await backend.call("stack.deploy", { ...args, writes: rest });
  } catch (error) {
    // After `out-of-sequence`, the caller plans again, and the new plan completes the deployment.
    if (kindOf(error) !== "out-of-sequence") await recordPartial(backend, args, error);
    throw error;
  }
}

/** Chooses writes of at least `excessBytes` that go ahead, and groups them into entries. */
function batchesAhead(writes: readonly Write[], excessBytes: number): Write[][] {
  const filesFirst = [...writes.filter(isFileWrite), ...writes.filter(isOtherWrite)];
  const batches: Write[][] = [];
  let chosenBytes = 0;
  let batchBytes = 0;
  for (const write of filesFirst) {
    if (chosenBytes >= excessBytes) break;
    const bytes = writeBytes(write);
    if (batches.length === 0 || batchBytes + bytes > BATCH_BYTES) {
      batches.push([]);
      batchBytes = 0;
    }
    batches.at(-1)!.push(write);
    batchBytes += bytes;
    chosenBytes += bytes;
  }
  return batches;
}

/** Stores the version as aborted. The caller reports `error`, even if this fails. */
async function recordPartial(
  backend: Backend,
  { name, author, version }: DeployArguments,
  error: unknown,
): Promise<void> {
  const aborted = bounded({ ...version, Aborted: withCause("it was made in part", error) });
  await backend.call("stack.deploy", { name, author, version: aborted, services: [] })
    .catch(() => {});
}

/**
 * Begins a safe update, which makes the deployment later. Its job keeps the whole deployment in one
 * record, so the secrets and configs of a large deployment go ahead.
 * @returns the id of the update
 */
export async function beginSafeUpdate(
  backend: Backend,
  { home: _home, claimsVolumes: _claims, ...args }: DeployArguments,
  signal: AbortSignal,
): Promise<string> {
  const { name, writes = [], basedOn = 0 } = args;
  const isLarge = entryBytes(args) > ROOM_BYTES / 2;
  const ahead = isLarge ? writes.filter(isFileWrite) : [];
  signal.throwIfAborted();
  for (const write of ahead) await backend.call("stack.write", { name, writes: [write], basedOn });
  const rest = writes.filter((write) => !ahead.includes(write));
  const update = await backend.call("stack.deploy-safely", { ...args, writes: rest });
  return update.id;
}

/**
 * Creates the service of a one-off container, for `fleet compose run`, and returns its id and name.
 * Its secrets and configs always go ahead, because together they may not fit in one entry.
 */
export async function commitOneOff(
  { own: backend, person, actor }: RouteParts,
  { name, writes = [], freed = [], services, givenUp = [], home, claimsVolumes }: DeployArguments,
  run: RunRequest & { readonly replicas: number },
  signal: AbortSignal,
): Promise<DeployAnswer["Services"][number]> {
  signal.throwIfAborted();
  for (const write of writes.filter(isFileWrite)) {
    await backend.call("stack.write", { name, writes: [write] });
  }
  const service = services[0]!.Name;
  const { id } = await backend.call("stack.run", {
    name,
    writes: writes.filter(isOtherWrite),
    freed,
    service,
    oneOff: {
      Creator: clientOf({ person, actor }),
      IsHeld: !run.Detach,
      KeepMs: run.Keep ? KEEP_MS : 0,
      Replicas: run.replicas,
    },
    givenUp,
    ...(claimsVolumes && { claimsVolumes }),
    ...(home && { home }),
  });
  return { ID: id, Name: service, Changed: true };
}

const isFileWrite = ({ method }: Write): boolean => /^(secret|config)/.test(method);
const isOtherWrite = (write: Write): boolean => !isFileWrite(write);

function entryBytes({ version, writes = [] }: DeployArguments): number {
  return writes.reduce((sum, write) => sum + writeBytes(write), bytesOf(version));
}

/** An update counts twice, because its entry also has the old spec or data. */
function writeBytes(write: Write): number {
  const copies = write.method.endsWith("create") ? 1 : 2;
  return bytesOf(write) * copies + AUDIT_BYTES;
}
