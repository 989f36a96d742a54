import type { Continued, LinkedAccount, UiRole } from "../ui/sessions.ts";
import type { Hono } from "hono";
import type { Backend } from "../backend.ts";
import type { ComposeReader } from "../compose_reader.ts";
import type { EngineFetch } from "../engine_fetch.ts";
import type { EventHistory } from "../events/event_history.ts";
import type { LocalNetworks } from "../local_networks.ts";
import type { Person } from "../../model/access/person.ts";

/** Connects to a port. Returns `open`, or the reason why the connection failed. */
export type ProbePort = (
  address: string,
  port: number,
  signal: AbortSignal,
) => Promise<"open" | "refused" | "silent" | "unreachable">;

/** Creates links that log in to the dashboard. */
export interface UiLinks {
  /** The dashboard's URL for browsers, without any login credentials. */
  readonly url: string;
  /** The node's public address, if the dashboard is closed there. `url` is then at 127.0.0.1. */
  readonly closedAt?: string | undefined;
  /** The name under which all managers serve the dashboard. */
  readonly domain?: string | undefined;
  create(role: UiRole, user: string, continued?: Continued, account?: LinkedAccount): string;
}

/** What a declared route can use. Unlike their `own` twins, `backend` and `engine` have only the person's rights. */
export interface RouteParts extends SharedParts {
  readonly app: Hono;
  readonly backend: Backend;
  readonly own: Backend;
  /** Like `own`, for calls that the audit log must not record, because they repeat. */
  readonly unaudited: Backend;
  readonly engine: EngineFetch;
  readonly ownEngine: EngineFetch;
}

/** What features make for their own routes. They add their fields with `declare module`. */
export interface FeatureParts {
  /** The leader's access to other registries. `auth` is the value of X-Registry-Auth. */
  readonly publicImages?: {
    /** The answer to `GET /distribution/IMAGE/json`; undefined if the engine must give it. */
    lookUp(
      image: string,
      auth: string | undefined,
      signal: AbortSignal,
    ): Promise<Response | undefined>;
    /** Whether this node can pull an image with a digest from the cluster. */
    share(image: string, auth: string | undefined, signal: AbortSignal): Promise<boolean>;
    /** Stores an image of this node's engine in the cluster, and returns its digest there. */
    keep(id: string, as: { name: string; tag: string }, signal: AbortSignal): Promise<string>;
    /** Like `keep`, but only notes the image, and stores it a few seconds later. */
    keepLater(id: string, as: { name: string; tag: string }): Promise<void>;
    /** Whether this node has moved its engine's tag to this image for a task, and nobody has pulled it. */
    isMovedTag(tag: string, id: string): boolean;
  };
}

export interface SharedParts extends FeatureParts {
  /** The name under which the audit log records the user. */
  readonly actor: string;
  /** The user's account; users without an account may do everything. */
  readonly person?: Person | undefined;
  /**
   * The most recent cluster events, going back no further than this node's start. All users share
   * this history.
   */
  readonly history: EventHistory;
  /** Returns undefined when no dashboard is served. */
  readonly uiLinks: () => UiLinks | undefined;
  readonly probe: ProbePort;
  readonly reader?: ComposeReader;
  /** Returns undefined outside a cluster. */
  readonly networks: () => LocalNetworks | undefined;
}
