/** Filters for what a node is and has: its platform, versions, plugins and equipment. */
import { runsArchitecture, usualArchitecture } from "../../model/nodes/architecture.ts";
import { type EngineFeature, hasFeature } from "../../model/nodes/engine_features.ts";
import type { Platform } from "../../model/services/service_spec.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { EquipmentNeed } from "./equipment.ts";
import type { Node } from "../../model/nodes/node.ts";
import type { Filter } from "./filter.ts";
import { hasOtherVersion, UPGRADE_COMMAND } from "../../model/upgrade/gate.ts";

const BUILTIN_LOG_DRIVERS: ReadonlySet<string> = new Set(["", "none"]);

/** Volume and log drivers that a task names, as `Type/name`. */
export function pluginsOf(task: Task): string[] {
  const found: string[] = [];
  for (const mount of task.Spec.ContainerSpec?.Mounts ?? []) {
    const driver = mount.VolumeOptions?.DriverConfig?.Name;
    if (driver) found.push(`Volume/${withoutLatest(driver)}`);
  }
  const log = task.Spec.LogDriver?.Name ?? task.LogDriver?.Name ?? "";
  if (!BUILTIN_LOG_DRIVERS.has(log)) found.push(`Log/${withoutLatest(log)}`);
  return found;
}

function withoutLatest(name: string | undefined): string {
  return (name ?? "").replace(/:latest$/, "");
}

export function pluginFilter(wanted: string): Filter {
  const [type, name] = wanted.split("/", 2);
  return {
    dynamic: false,
    passes: ({ node }) => {
      const plugins = node.Description?.Engine?.Plugins ?? [];
      // An engine that reports no log drivers at all is assumed to have the requested driver.
      if (type === "Log" && !plugins.some((plugin) => plugin.Type === "Log")) return true;
      return plugins.some((plugin) => plugin.Type === type && withoutLatest(plugin.Name) === name);
    },
    refusal: () => ({
      what: wanted,
      cause: "plugin",
      say: ({ nodes }) => `missing plugin ${name} on ${nodes}`,
    }),
  };
}

/**
 * Refuses engines that are too old for a feature. Such engines ignore the feature's field silently:
 * for example, a task that mounts a subpath of a volume would get the whole volume.
 */
export function engineFilter(feature: EngineFeature): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => hasFeature(node.Description?.Engine?.EngineVersion, feature),
    refusal: () => ({
      what: `engine ${feature.name}`,
      say: ({ nodes }) =>
        `engine too old for ${feature.name} on ${nodes}, needs Docker ${feature.since}`,
    }),
  };
}

export function equipmentFilter({ what, isMet }: EquipmentNeed): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => isMet(node.Description ?? {}),
    refusal: () => ({
      what,
      say: ({ nodes, count }) => `${nodes} ${count === 1 ? "lacks" : "lack"} ${what}`,
    }),
  };
}

/** A node of another version gets a task only if `isKnownTo` accepts its id. */
export function versionFilter(isKnownTo: (nodeId: string) => boolean): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => !hasOtherVersion(node) || isKnownTo(node.ID),
    refusal: () => ({
      what: "version",
      command: UPGRADE_COMMAND,
      say: ({ nodes, count }) =>
        `${nodes} ${count === 1 ? "runs" : "run"} another version of fleet`,
    }),
  };
}

export function platformFilter(platforms: readonly Platform[]): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => {
      const own = node.Description?.Platform;
      return platforms.some((platform) =>
        (!platform.OS || platform.OS === own?.OS) &&
        runsArchitecture(own?.Architecture, platform.Architecture)
      );
    },
    refusal: ({ node }) => {
      const name = platformName(node);
      return {
        what: name,
        cause: "platform",
        say: ({ nodes }) => `unsupported platform ${name} on ${nodes}`,
      };
    },
  };
}

/**
 * Refuses nodes whose platform the image does not support. If the spec does not list the image's
 * platforms, managers only find out when a node rejects a task. They then avoid the node for a
 * while.
 */
export function variantFilter(image: string, nowMs: number): Filter {
  return {
    dynamic: false,
    passes: (info) => !info.lacksVariant(image, nowMs),
    refusal: ({ node }) => {
      const name = platformName(node);
      return {
        what: `image ${name}`,
        cause: "platform",
        say: ({ nodes }) => `image has no variant for ${name} on ${nodes}`,
      };
    },
  };
}

function platformName({ Description }: Node): string {
  const own = Description?.Platform;
  return `${own?.OS || "unknown"}/${usualArchitecture(own?.Architecture) || "unknown"}`;
}
