import { FleetError } from "@/src/base/errors.ts";
import type { ClusterSpec } from "@/src/model/cluster/cluster.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { needValue, parseFields } from "../spec/pairs.ts";
import {
  parseInteger,
  parseLongDuration,
  parseNonNegativeDuration,
  parseUint,
} from "../spec/values.ts";

/** The cluster settings that `init` and `update` take; durations are in nanoseconds. */
export type SettingsFlags = FlagsOf<typeof addSettingsFlags> & FlagsOf<typeof addExternalCaFlag>;

type ExternalCA = NonNullable<NonNullable<ClusterSpec["CAConfig"]>["ExternalCAs"]>[number];

export function addSettingsFlags<F>(command: FleetCommand<F>, defaults: boolean) {
  const or = (text: string) => defaults ? ` (default ${text})` : "";
  return command
    .flag("--autolock", "Require an unlock key after a manager restarts")
    .value("--task-history-limit <int>", `Old tasks to keep per slot${or("5")}`, parseInteger)
    .value(
      "--dispatcher-heartbeat <duration>",
      `Period of the nodes' heartbeats${or("5s")}`,
      parseNonNegativeDuration,
    )
    .value("--max-snapshots <uint>", "Additional raft snapshots to keep", parseUint)
    .value("--snapshot-interval <uint>", `Log entries per snapshot${or("10000")}`, parseUint)
    .value("--heartbeat-tick <uint>", `Raft ticks per heartbeat${or("1")}`, parseUint)
    .value("--election-tick <uint>", `Raft ticks until an election${or("10")}`, parseUint)
    .value(
      "--cert-expiry <duration>",
      `Lifetime of node certificates${or("90d")}`,
      parseLongDuration,
    );
}

export function addExternalCaFlag<F>(command: FleetCommand<F>) {
  return command.list(
    "--external-ca <spec>",
    "Signing endpoint (protocol=cfssl,url=https://…[,cacert=FILE])",
    parseExternalCa,
  );
}

/**
 * Parses `protocol=cfssl,url=…[,cacert=FILE][,k=v]`. In the result, `CACert` holds the file's path;
 * {@link withCaFiles} later replaces the path with the file's content.
 */
export function parseExternalCa(text: string): ExternalCA {
  const ca: { Protocol?: string; URL?: string; CACert?: string } = {};
  const options: Record<string, string> = {};
  for (const { key, value } of parseFields(text)) {
    const given = needValue(`external CA "${text}"`, key, value);
    if (key === "protocol") ca.Protocol = given.toLowerCase();
    else if (key === "url") ca.URL = given;
    else if (key === "cacert") ca.CACert = given;
    else options[key] = given;
  }
  if (ca.Protocol !== "cfssl") {
    throw new FleetError("invalid", `external CA "${text}": the protocol must be cfssl`);
  }
  if (!ca.URL) throw new FleetError("invalid", `external CA "${text}": url is required`);
  return { ...ca, ...(Object.keys(options).length > 0 ? { Options: options } : {}) };
}

export function changedSettings(spec: ClusterSpec, flags: SettingsFlags): ClusterSpec {
  const set = <T extends object>(now: T | undefined, given: Partial<T>): T | undefined => {
    const changed = Object.entries(given).filter(([, value]) => value !== undefined);
    return changed.length === 0 ? now : { ...now, ...Object.fromEntries(changed) } as T;
  };
  const parts: Record<string, unknown> = {
    Orchestration: set(spec.Orchestration, {
      TaskHistoryRetentionLimit: flags.taskHistoryLimit,
    } as never),
    Raft: set(spec.Raft, {
      SnapshotInterval: flags.snapshotInterval,
      KeepOldSnapshots: flags.maxSnapshots,
      HeartbeatTick: flags.heartbeatTick,
      ElectionTick: flags.electionTick,
    } as never),
    Dispatcher: set(spec.Dispatcher, { HeartbeatPeriod: flags.dispatcherHeartbeat } as never),
    CAConfig: set(spec.CAConfig, {
      NodeCertExpiry: flags.certExpiry,
      ExternalCAs: flags.externalCa,
    } as never),
    EncryptionConfig: set(spec.EncryptionConfig, { AutoLockManagers: flags.autolock } as never),
  };
  const given = Object.entries(parts).filter(([, part]) => part !== undefined);
  return { ...spec, ...Object.fromEntries(given) };
}

/**
 * Reads the certificate file of each external CA. In the returned flags, `CACert` holds the file's
 * content instead of its path.
 */
export async function withCaFiles(
  flags: SettingsFlags,
  readFile: (path: string) => Promise<Uint8Array>,
): Promise<SettingsFlags> {
  if (!flags.externalCa) return flags;
  const externalCa = await Promise.all(
    flags.externalCa.map(async (ca) =>
      ca.CACert === undefined
        ? ca
        : { ...ca, CACert: new TextDecoder().decode(await readFile(ca.CACert)) }
    ),
  );
  return { ...flags, externalCa };
}
