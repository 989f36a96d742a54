/**
 * Serves `docker volume prune`, and that part of `docker system prune`. No container uses the data
 * that a failover has left behind, so the engine would delete its only copy.
 */
import type { Context, Hono } from "hono";
import { FleetError, withCause } from "../../../base/errors.ts";
import { callNode } from "../../../model/calls/call_node.ts";
import { PRUNE_CALLS } from "../../../model/calls/prune_calls.ts";
import { ANONYMOUS_LABEL } from "../../../model/stacks/compose_labels.ts";
import type { Backend } from "../../backend.ts";
import { askEngine, type EngineFetch, passOn, versionPrefix } from "../../engine_fetch.ts";
import { nodeLink, SELF } from "../../node_answer.ts";
import { filtersOf, isAtLeast, labelMatches } from "../query.ts";

const UNUSED = encodeURIComponent(JSON.stringify({ dangling: ["true"], driver: ["local"] }));

interface EngineVolume {
  readonly Name: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly UsageData?: { readonly Size: number } | null;
}

export function volumePruneRoute(app: Hono, backend: Backend, engine: EngineFetch): void {
  app.post("/volumes/prune", async (c) => {
    if (backend.localState().state === "inactive") return await passOn(c, engine);
    const { signal } = c.req.raw;
    const unique = await callNode(nodeLink(backend), SELF, PRUNE_CALLS["data-unique"], {}, {
      signal,
    });
    const isUnique = ({ Name }: EngineVolume) => unique.includes(Name);
    const unused = await volumesAt(c, engine, `/volumes?filters=${UNUSED}`);
    if (!unused.some(isUnique)) return await passOn(c, engine);
    // The engine's prune has no filter for names.
    const doomed = unused.filter(prunedByEngine(c)).filter((volume) => !isUnique(volume));
    return c.json(await removeEach(c, engine, doomed));
  });
}

async function volumesAt(c: Context, engine: EngineFetch, path: string): Promise<EngineVolume[]> {
  const response = await askEngine(c, engine, path);
  const { Volumes, message } = await response.json() as {
    Volumes?: EngineVolume[] | null;
    message?: string;
  };
  if (!response.ok) {
    throw new FleetError("unavailable", withCause("the engine lists no volumes", message));
  }
  return Volumes ?? [];
}

/** The engine's own choice among unused volumes. From API 1.42 on, named ones need `all`. */
function prunedByEngine(c: Context): (volume: EngineVolume) => boolean {
  const filters = filtersOf(c, ["label", "label!", "all"]);
  const takesNamed = !isAtLeast(c, "1.42") || /^(1|t|true)$/i.test(filters.get("all")?.[0] ?? "");
  const wanted = [...filters.get("label") ?? [], ...takesNamed ? [] : [ANONYMOUS_LABEL]];
  const unwanted = filters.get("label!") ?? [];
  return ({ Labels, Options }) => {
    const has = (label: string) => labelMatches(Labels ?? {}, label);
    const isExcluded = unwanted.length > 0 && unwanted.every(has);
    return Object.keys(Options ?? {}).length === 0 && wanted.every(has) && !isExcluded;
  };
}

/** Returns the engine's form of a prune's report. A volume that has come into use stays. */
async function removeEach(c: Context, engine: EngineFetch, volumes: readonly EngineVolume[]) {
  const measured = volumes.length > 0 ? await volumesAt(c, engine, "/system/df?type=volume") : [];
  const sizes = new Map(measured.map(({ Name, UsageData }) => [Name, UsageData?.Size ?? 0]));
  const VolumesDeleted: string[] = [];
  let SpaceReclaimed = 0;
  for (const { Name } of volumes) {
    const path = `${versionPrefix(c)}/volumes/${encodeURIComponent(Name)}`;
    const answer = await engine(path, { method: "DELETE" });
    await answer.body?.cancel();
    if (!answer.ok) continue;
    VolumesDeleted.push(Name);
    SpaceReclaimed += Math.max(0, sizes.get(Name) ?? 0);
  }
  return { VolumesDeleted, SpaceReclaimed };
}
