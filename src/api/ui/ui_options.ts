/** What the dashboard's server is made of. */
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { Backend } from "../backend.ts";
import type { UiSessions } from "./sessions.ts";
import type { WebSocketUpgrade } from "./terminal.ts";
import type { Person } from "../../model/access/person.ts";
import type { RouteFeature } from "../routes/route.ts";
import type { OpenLogins } from "./logins.ts";
import type { TableName } from "../../model/objects.ts";
import type { View } from "../../model/view.ts";

/** A static file of the dashboard, already compressed. */
export interface UiAsset {
  readonly type: string;
  readonly gzip: Uint8Array;
  readonly brotli?: Uint8Array;
}

export interface UiOptions {
  readonly backend: Backend;
  readonly features: readonly (DashboardFeature & RouteFeature)[];
  readonly sessions: UiSessions;
  readonly clock: Clock;
  readonly random: Random;
  /** Whether browsers use https. */
  readonly secure: boolean;
  /** Finds a static file by its path without the leading slash, such as `index.html`. */
  readonly asset: (path: string) => UiAsset | undefined;
  /**
   * Returns a handler for the agent's API that acts as `user`. If the user has an account
   * (`person`), the account's permissions apply.
   */
  readonly api: (user: string, person?: Person) => (request: Request) => Promise<Response>;
  readonly logins: OpenLogins;
  readonly upgrade: WebSocketUpgrade;
}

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
