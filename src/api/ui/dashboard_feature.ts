import type { TableName } from "../../model/objects.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";

type Webhook = (
  backend: Backend,
  params: Record<string, string>,
  request: Request,
) => Promise<void>;

/** What a feature adds to the dashboard's server. */
export interface DashboardFeature {
  /** The feed has the id and version of each object in these tables, so pages know when to reload. */
  readonly liveTables?: readonly TableName[];
  /** For `/live/newer/:service`: the images whose tags have moved on, by the ids of their services. */
  newerImages?(view: View): Iterable<readonly [string, string]>;
  /** POST routes by path. They have no session, so each must authenticate its request. */
  readonly webhooks?: Readonly<Record<string, Webhook>>;
}
