/** A machine's answers to node calls: those of `data/answers.ts`, and those of whole apps. */
import { FleetError } from "@/src/base/errors.ts";
import type { HttpAnswer } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import { answer, type Host } from "../data/answers.ts";
import { BACKUP_CALLS } from "@/src/features/backups/repository/model/backup_calls.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { equipmentText } from "@/src/features/stacks/placement/placement_calls.model.ts";
import type { Machine } from "./machine.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";
import { CHECKPOINT_CALLS } from "@/src/features/volumes/checkpoints/checkpoint.model.ts";

const ANSWERS: Readonly<Record<string, (machine: Machine, query: URLSearchParams) => unknown>> = {
  "backup-recall": recallBackup,
  "backup-record": recordBackup,
  "backup-stacks": ({ world }) => world.repository.list(),
  "checkpoint": checkpoint,
  "checkpoint-room": () => null,
  "data-mounts": () => null,
  "data-users": () => [],
  "detached-mounts": () => [],
  "equipment": ({ executor }) => equipmentText(executor.description),
  "kept-trees": listKept,
  "moved-expire": expireMovedData,
  "update-image": () => [],
  "image-origin": () => "served",
  "update-log": () => "cannot start",
  "update-ports": () => ({ Listening: [], Exposed: [] }),
  "volume-drop": dropCopy,
};

/** The calls that fail on a dead disk. */
const ON_DATA = /^(data-(offer|fetch|replace|fingerprint|leave)|backup-|checkpoint)/;

export function answerOf(machine: Machine, address: string, signal: AbortSignal): HttpAnswer {
  const [call = "", rest = ""] = address.split("?");
  const query = new URLSearchParams(rest);
  if (machine.hasDeadDisk && ON_DATA.test(call)) {
    return resultLines(() => Promise.reject(new Error("Input/output error")));
  }
  if (call === "data-replace") stageKeptData(machine, query);
  if (call === "data-leave") machine.setAside.add(query.get("name")!);
  const act = ANSWERS[call];
  return act
    ? resultLines(async () => act(machine, query))
    : answer(hostOf(machine), address, signal);
}

/** The machine in a world in which only those machines are reachable that it reaches. */
function hostOf(machine: Machine): Host {
  const { world } = machine;
  const machines = world.machines.map((other): Host =>
    Object.create(other, {
      isReachable: { get: () => other.hasAgent && world.reaches(machine, other) },
    })
  );
  const { time, random, snapshots } = world;
  const fail = (sentence: string) => world.fail(sentence);
  const trace = (line: string) => world.trace(line);
  return Object.create(machine, {
    world: { value: { time, random, snapshots, machines, fail, trace } },
  });
}

/** A simulated record is short enough for one piece. */
function recordBackup({ world }: Machine, query: URLSearchParams): string {
  const { stack, piece } = decodeArgs(BACKUP_CALLS["backup-record"], query);
  return world.repository.add(stack!, piece.text!, world.time.now());
}

function recallBackup({ world }: Machine, query: URLSearchParams): unknown {
  const { snapshot } = decodeArgs(BACKUP_CALLS["backup-recall"], query);
  return { Text: world.repository.recordOf(snapshot), IsLast: true };
}

/** Acts as if the seven days were over. The leader names the data that must stay. */
function expireMovedData({ setAside }: Machine, query: URLSearchParams): null {
  const { names } = decodeArgs(DATA_CALLS["moved-expire"], query);
  for (const name of setAside) if (!names.includes(name)) setAside.delete(name);
  return null;
}

function checkpoint({ disk, checkpoints }: Machine, query: URLSearchParams): null {
  const { step, request: { at, names } } = decodeArgs(CHECKPOINT_CALLS.checkpoint, query);
  for (const name of names) {
    const key = `${at} ${name}`;
    if (step === "finish") checkpoints.set(key, disk.dirs.get(name)?.history);
    if (step === "drop") checkpoints.delete(key);
    if (step === "check" && !checkpoints.has(key)) {
      throw new FleetError("not-found", "the checkpoint was deleted");
    }
  }
  return null;
}

function dropCopy({ disk, asideCopies }: Machine, query: URLSearchParams): null {
  const { name, last } = decodeArgs(DATA_CALLS["volume-drop"], query);
  if (last && disk.copies.has(name)) {
    asideCopies.set(`${name}@${disk.copyTimes.get(name)}`, disk.copies.get(name));
  }
  disk.copies.delete(name);
  return null;
}

function listKept({ asideCopies }: Machine): unknown {
  const ids = [...asideCopies.keys()].map((id) => id.split("@"));
  return { Trees: ids.map(([name, time]) => ({ name, time, reason: "replaced" })) };
}

/** Makes a checkpoint or a set-aside copy the received data, which the shared answer puts in place. */
function stageKeptData(machine: Machine, query: URLSearchParams): void {
  const { disk, checkpoints, asideCopies } = machine;
  const { request: { at, source, parts } } = decodeArgs(REPLACE_CALLS["data-replace"], query);
  const kept = source === "aside" ? asideCopies : checkpoints;
  for (const { name, version } of parts) {
    const key = `incoming ${name}`;
    const id = source === "aside" ? `${name}@${version}` : `${version} ${name}`;
    if (!kept.has(id) || disk.adopted.get(key) === at) continue;
    disk.received.set(key, kept.get(id));
    disk.adopted.delete(key);
  }
}
