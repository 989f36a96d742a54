import type { PortConfig } from "../../model/services/service_spec.ts";
import { wasMostlyFrozen } from "./freeze_times.ts";

/** The part of `GET /containers/{id}/json` that fleet reads. */
export interface Inspection {
  readonly Id: string;
  /** With a leading slash. */
  readonly Name?: string;
  readonly Mounts?: readonly ListedMount[] | null;
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly Config: {
    readonly Env?: readonly string[] | null;
    readonly Entrypoint?: readonly string[] | null;
    readonly Cmd?: readonly string[] | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
    readonly Tty?: boolean;
    readonly Shell?: readonly string[] | null;
    /** A name or a number, such as `SIGTERM`; absent for the engine's default. */
    readonly StopSignal?: string;
    readonly Healthcheck?:
      | { readonly Retries?: number; readonly Test?: readonly string[] | null }
      | null;
  };
  readonly State: {
    /** created, running, paused, restarting, removing, exited or dead. */
    readonly Status: string;
    readonly Running: boolean;
    readonly Restarting?: boolean;
    readonly Pid: number;
    /** When the program last started, and when it last ended. */
    readonly StartedAt?: string;
    readonly FinishedAt?: string;
    readonly ExitCode: number;
    readonly OOMKilled: boolean;
    readonly Error: string;
    /** Present when there is a health check, whether from the service or from the image. */
    readonly Health?: {
      readonly Status: string;
      readonly FailingStreak?: number;
      readonly Log?: readonly CheckResult[] | null;
    };
  };
  readonly NetworkSettings: {
    readonly Ports?: Readonly<Record<string, readonly PortBinding[] | null>> | null;
    /** By network name; also present before the container's first start. */
    readonly Networks?: Readonly<Record<string, InspectedEndpoint>> | null;
  };
}

interface CheckResult {
  readonly Start?: string;
  readonly End?: string;
  readonly ExitCode?: number;
  readonly Output: string;
}

interface InspectedEndpoint {
  readonly NetworkID?: string;
  readonly Aliases?: readonly string[] | null;
  readonly IPAddress?: string;
  readonly IPPrefixLen?: number;
  readonly MacAddress?: string;
}

/** The fields that fleet reads of an entry in the engine's list of containers. */
export interface ListedContainer {
  readonly Id: string;
  /** In seconds since 1970. */
  readonly Created: number;
  readonly Names?: readonly string[];
  readonly ImageID?: string;
  readonly State?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Mounts?: readonly ListedMount[] | null;
  readonly Ports?: readonly { readonly PublicPort?: number; readonly Type: string }[] | null;
  readonly NetworkSettings?: {
    readonly Networks?:
      | Readonly<Record<string, Partial<Record<"EndpointID" | "IPAddress" | "MacAddress", string>>>>
      | null;
  } | null;
}

export interface ListedMount {
  readonly Type?: string;
  readonly Name?: string;
  readonly Source?: string;
  readonly Destination?: string;
  readonly RW?: boolean;
}

interface PortBinding {
  readonly HostPort: string;
}

/**
 * Whether the container is stopped and the engine is not restarting it. Also true for a container
 * that has never started.
 */
export function hasEnded({ State }: Inspection): boolean {
  return !State.Running && !State.Restarting;
}

/** Ports that the engine published on the host, including those that it chose itself. */
export function publishedPorts({ NetworkSettings }: Inspection): PortConfig[] {
  const ports: PortConfig[] = [];
  for (const [key, bindings] of Object.entries(NetworkSettings.Ports ?? {})) {
    const [target, protocol] = key.split("/");
    // There is one binding for IPv4 and one for IPv6. Their host ports can differ only if the
    // engine picked them.
    for (const published of new Set((bindings ?? []).map(({ HostPort }) => Number(HostPort)))) {
      if (!published) continue;
      ports.push({
        Protocol: protocol ?? "tcp",
        TargetPort: Number(target),
        PublishedPort: published,
        PublishMode: "host",
      });
    }
  }
  return ports.sort((a, b) => (a.TargetPort ?? 0) - (b.TargetPort ?? 0));
}

/** The engine's default. */
const HEALTH_RETRIES = 3;

/**
 * The engine calls a container unhealthy from a pause until its next good check, so only failed
 * checks count. Those that have failed because of a long freeze of fleet's do not.
 */
export function healthOf({ Id, State: { Health }, Config }: Inspection): string | undefined {
  if (Health?.Status !== "unhealthy") return Health?.Status;
  const { FailingStreak: streak = Infinity } = Health;
  const log = Health.Log ?? [];
  const lastFrozen = log.findLastIndex(({ Start = "", End = "" }) =>
    wasMostlyFrozen(Id, Date.parse(Start), Date.parse(End))
  );
  const failures = lastFrozen < 0 ? streak : Math.min(streak, log.length - 1 - lastFrozen);
  if (failures >= (Config.Healthcheck?.Retries || HEALTH_RETRIES)) return "unhealthy";
  return log.some(({ ExitCode }) => ExitCode === 0) ? "healthy" : "starting";
}
