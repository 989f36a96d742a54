/**
 * The state of one request while it is planned. If the request is planned again, it reuses the
 * parsed file and the answers of registries and nodes.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import type { View } from "@/src/model/view.ts";
import type { FreedSubnet } from "../../writes/write.model.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { Images } from "../../images/handlers/resolve_images.ts";
import { readRequest } from "./read_request.ts";
import type { PlanInput } from "../core/plan_input.ts";
import { replacedFiles } from "../../project_files/replaced_files.handlers.ts";
import { readAs } from "../../request/read_as.handlers.ts";

export interface Planning {
  readonly parts: RouteParts;
  readonly signal: AbortSignal;
  /**
   * A quick plan is for an editor. It pulls no image, and leaves out the slow questions to nodes.
   */
  readonly isQuick: boolean;
  /** Replaced once, when the nodes have reported their taken ports. */
  input: PlanInput;
  /** By service, the mounted paths that were replaced on disk, so that containers see old files. */
  readonly replacedPaths: ReadonlyMap<string, readonly string[]>;
  readonly images: Images;
  /**
   * Subnets that are free again, although the nodes' last reports still list them as used. The
   * attempts add to this list.
   */
  readonly freedSubnets: FreedSubnet[];
}

/** Reads the request. @throws FleetError invalid for a mistake in the file */
export async function beginPlanning(
  parts: RouteParts,
  stack: string,
  request: DeployRequest,
  { signal, isQuick }: Pick<Planning, "signal" | "isQuick">,
): Promise<Planning> {
  const input = await readRequest(parts, stack, request, signal);
  const replacedPaths = isQuick ? new Map() : await replacedFiles(parts, stack, request, signal);
  const images = new Images(parts, isQuick ? { ...request, Pull: false } : request, signal);
  return { parts, signal, isQuick, input, replacedPaths, images, freedSubnets: [] };
}

/** Calls `read` with the cluster as it is now. */
export function readCluster<T>(planning: Planning, read: (view: View) => T): Promise<T> {
  return readAs(planning.parts, read, planning.signal);
}
