/**
 * Refuses a deployment that declares another app's volume as its own, as the copy of a project with
 * a fixed `name:` does. Only `external: true` says that two apps share a volume on purpose.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { currentUses } from "@/src/core/data/location/current_data.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { serviceOfSlot } from "@/src/core/data/location/slots.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { isDeclaredBy } from "@/src/model/data/declared_volumes.ts";
import type { StrangersByNode } from "@/src/model/data/stranger.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { versionInUse } from "../../versions/model/stack_lookups.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { wasUsedBy } from "./own_data.ts";

/** An app that has a volume now, also if it is down. */
interface Holder {
  readonly kind: "stack" | "service" | "project";
  readonly name: string;
  /** Whether it declares the volume as its own. */
  readonly owns: boolean;
}

/** A project that is taken over claims nothing: it has run on its volumes under Docker Compose. */
export const claimsVolumes = ({ Takeover }: DeployRequest): boolean => !Takeover?.Containers.length;

/**
 * By the volume's name, a refusal for each volume that the services would take from another app.
 * @param view the cluster before the deployment
 * @param strangers the containers outside fleet that mount the services' data
 */
export function foreignVolumes(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  strangers: StrangersByNode,
): Map<string, string> {
  const refusals = new Map<string, string>();
  const declared = specs.flatMap(mountsOf).filter((mount) => isDeclaredBy(stack, mount));
  if (declared.length === 0) return refusals;
  const mounted = mountsBySource(view);
  for (const mount of declared) {
    const name = mount.Source!;
    const holders = [
      ...runningHolders(mounted.get(name) ?? [], mount),
      ...holdersThatAreDown(view, name),
      ...composeHolders(view, name, strangers),
    ];
    const rival = rivalAmong(view, stack, name, holders);
    if (rival) refusals.set(name, refusal(name, rival));
  }
  return refusals;
}

/** The holder whose claim comes before the stack's. Apps that share a volume already keep it. */
function rivalAmong(
  view: View,
  stack: string,
  volume: string,
  holders: readonly Holder[],
): Holder | undefined {
  if (holders.some(({ kind, name }) => kind !== "service" && name === stack)) return undefined;
  const places = view.get("volume", volume)?.Places ?? [];
  if (places.some(({ Project }) => Project === stack)) return undefined;
  const owner = holders.find(({ owns }) => owns);
  if (owner) return owner;
  // No holder is known to own the volume, so only a new app is certainly not its owner.
  const isNew = !versionInUse(view, stack) && !places.some((at) => wasUsedBy(view, stack, at));
  return isNew ? holders[0] : undefined;
}

interface Mounted {
  readonly spec: ServiceSpec;
  readonly mount: Mount;
}

function mountsBySource(view: View): Map<string | undefined, Mounted[]> {
  const all = [...view.all("service")]
    .flatMap(({ Spec: spec }) => mountsOf(spec).map((mount) => ({ spec, mount })));
  return Map.groupBy(all, ({ mount }) => mount.Source);
}

function runningHolders(mounted: readonly Mounted[], ours: Mount): Holder[] {
  return mounted.filter(({ mount }) => !nameOneDevice(mount, ours)).map(({ spec, mount }) => {
    const stack = stackOf({ Spec: spec });
    if (!stack) return { kind: "service", name: spec.Name!, owns: false };
    return { kind: "stack", name: stack, owns: isDeclaredBy(stack, mount) };
  });
}

/** Two files that both give the address of one folder or network share mean the same data. */
function nameOneDevice(a: Mount, b: Mount): boolean {
  const deviceOf = ({ VolumeOptions }: Mount) => VolumeOptions?.DriverConfig?.Options?.device;
  return deviceOf(a) !== undefined && deviceOf(a) === deviceOf(b);
}

/** A stack that was removed for good holds nothing. */
function holdersThatAreDown(view: View, name: string): Holder[] {
  const volume = view.get("volume", name);
  return (volume?.Places ?? []).flatMap(({ NodeID }) => currentUses(view, volume, NodeID))
    .filter(({ Slot }) => !view.byName("service", serviceOfSlot(Slot)))
    .flatMap(({ Stack, Owns = false }): Holder[] =>
      Stack && versionInUse(view, Stack) ? [{ kind: "stack", name: Stack, owns: Owns }] : []
    );
}

/** The projects of Docker Compose that have made the volume, and still have a container on it. */
function composeHolders(view: View, name: string, strangers: StrangersByNode): Holder[] {
  return [...strangers].flatMap(([nodeId, containers]): Holder[] => {
    const maker = placeOn(view.get("volume", name), nodeId)?.Project;
    const isInUse = containers.some(({ data, project }) => data === name && project === maker);
    return maker && isInUse ? [{ kind: "project", name: maker, owns: true }] : [];
  });
}

function refusal(volume: string, { kind, name }: Holder): string {
  const holder = kind === "project" ? `project ${name} of Docker Compose` : `${kind} ${name}`;
  const ways = 'give it another "name" in this file, or write "external: true" to share its data';
  const sameApp = `; if this is the same app, run "fleet up -p ${shellWord(name)}"`;
  return `the ${holder} has the volume ${volume}: ${ways}${kind === "service" ? "" : sameApp}`;
}
