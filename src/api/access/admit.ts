import { header } from "../../base/http/head.ts";
import { FleetError, kindOf, withCause } from "../../base/errors.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import type { RequestHead } from "../front/request_head.ts";
import { apiPath, isClusterPath, isFleetRoute } from "../front/route_choice.ts";
import { refusal } from "../../core/access/changes.ts";
import { beyondSight, checkRequest } from "./guard.ts";
import {
  type Client,
  clientOfCertificate,
  clientOfToken,
  isStanding,
  tokenIn,
} from "./identify.ts";
import { nobody, type Person } from "../../model/access/person.ts";
import type { Access } from "./actions.ts";
import { accessFeatures } from "../../core/access/feature.ts";

type App = (request: Request) => Promise<Response>;

/** What a client asks before it can unlock a manager, or tell that none answers. */
const ABOUT_NODE = ["/_ping", "/version", "/info", "/fleet/ping", "/fleet/info"];

/** What {@link admit} needs to know about a TCP connection. */
export interface AdmissionOptions {
  readonly backend: Backend;
  readonly routes: readonly Access[];
  readonly api: (user: string, person?: Person) => App;
  /** The name in the client's certificate; undefined without a certificate. */
  readonly name: string | undefined;
  /** Called when the client has shown a valid token or certificate. */
  readonly proven: () => void;
  /**
   * Called when a request is admitted. The argument `isStanding` checks whether the client still
   * has the rights that it had when the request began. Such later checks are needed because
   * requests for events, logs and terminals can stay open for days.
   */
  readonly admitted?: (isStanding: () => Promise<boolean>) => void;
}

/**
 * Identifies a TCP client by its token or the connection's certificate, and returns the API for
 * this client. Refuses requests that the client may not send, including requests that would be
 * forwarded to the engine.
 * @throws FleetError unauthorized, forbidden, unavailable when no manager can identify the client
 */
export async function admit(
  { backend, routes, api, name, proven, admitted }: AdmissionOptions,
  head: RequestHead,
): Promise<App> {
  const path = apiPath(head.target);
  const { actor, person } = await clientOf(backend, name, head, path);
  proven();
  if (person) {
    checkRequest(routes, person, head.method, path);
    // Refuse an upgrade that can reach an engine, because later requests would not be checked.
    const upgrades = header(head, "upgrade") !== undefined && !isClusterPath(path);
    if (person.role !== "administrator" && upgrades) {
      throw refusal(person, "upgrade a connection: leave out the header Upgrade");
    }
    // Nothing narrows an answer that the engine gives itself.
    if (person.hideOthers && !isFleetRoute(head.method, head.target) && path !== "/version") {
      throw beyondSight(person, `send ${head.method} ${path}`);
    }
  }
  const token = tokenIn(header(head, "authorization"));
  const again = () =>
    token === undefined ? clientOfCertificate(backend, name!) : clientOfToken(backend, token);
  admitted?.(() => isStanding(again, person));
  return api(actor, person);
}

async function clientOf(
  backend: Backend,
  name: string | undefined,
  head: RequestHead,
  path: string,
): Promise<Client> {
  const token = tokenIn(header(head, "authorization"));
  if (token !== undefined) return await clientOfToken(backend, token);
  if (name === undefined) {
    throw new FleetError(
      "unauthorized",
      "a client certificate is necessary, or the header Authorization: Bearer with a token of fleet user token create",
    );
  }
  try {
    return await clientOfCertificate(backend, name);
  } catch (error) {
    if (kindOf(error) !== "unavailable") throw error;
    // No manager can look up accounts at the moment. Unlocking must stay possible, because a
    // manager cannot read the accounts until it is unlocked.
    const actor = `certificate ${name}`;
    if (head.method === "POST" && path === "/swarm/unlock") return { actor };
    // The account may have been limited since its last request, so it sees no app.
    if (ABOUT_NODE.includes(path)) return { actor, person: nobody(name) };
    throw new FleetError(
      "unavailable",
      withCause(`nobody can tell what ${name} may do`, error) +
        "; this node's socket works without accounts",
    );
  }
}

/**
 * True if any account has an API token. In that case the server must accept connections from
 * clients that have no certificate. Always false on nodes that are not managers.
 */
export async function hasTokens(backend: Backend): Promise<boolean> {
  if (!backend.localState().manager) return false;
  const look = (view: View) => accessFeatures(view).some((one) => one.hasTokens?.(view));
  return await backend.read(look).then(({ value }) => value, () => false);
}
