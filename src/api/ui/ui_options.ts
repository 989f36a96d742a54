/** What the dashboard's server is made of. */
import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import type { Backend } from "../backend.ts";
import type { UiSessions } from "./sessions.ts";
import type { WebSocketUpgrade } from "./terminal.ts";
import type { Person } from "../../model/access/person.ts";
import type { DashboardFeature } from "./dashboard_feature.ts";
import type { RouteFeature } from "../routes/route.ts";
import type { OpenLogins } from "./logins.ts";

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
