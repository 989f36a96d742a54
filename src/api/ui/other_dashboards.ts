import type { Clock } from "../../base/clock.ts";
import { callNode } from "../../model/calls/call_node.ts";
import { KERNEL_CALLS } from "../../model/calls/kernel_calls.ts";
import type { Backend } from "../backend.ts";
import { nodeLink } from "../node_answer.ts";
import type { Continued, UiRole } from "./sessions.ts";
import { nameOfNode } from "../../core/data/waits/phrases.ts";

/** Another manager's dashboard. `url` is either a login link or the dashboard's plain address. */
export interface OtherDashboard {
  readonly name: string;
  readonly url: string;
}

/**
 * Identifies the logged-in user to another manager's dashboard. For a user with an account, it
 * includes the session, which is valid on all managers.
 */
type Login =
  & Continued
  & { readonly user: string }
  & (
    | { readonly role: UiRole }
    | { readonly role: "account"; readonly account: string; readonly session: string }
  );

/** How long the addresses of the other dashboards are cached. */
const KNOWN_MS = 60_000;
/**
 * How long the page waits for the addresses of the other dashboards. Without them, the page works
 * but cannot fail over to another manager.
 */
const PATIENCE_MS = 300;
/** Maximum number of managers to query. This is above the usual three, five or seven managers. */
const MAX_ASKED = 9;

/**
 * Finds the dashboards of the other managers. If the manager that serves the page goes down, the
 * page fails over to another manager's dashboard. The page fetches the login links for those
 * dashboards in advance, while its own manager is still up.
 */
export class OtherDashboards {
  readonly #backend: Backend;
  readonly #clock: Clock;
  #origins: readonly string[] = [];
  #askedAtMs = -Infinity;

  constructor(backend: Backend, clock: Clock) {
    this.#backend = backend;
    this.#clock = clock;
  }

  /**
   * Login links to the dashboards of the other managers. Managers that do not answer or have no
   * dashboard are left out.
   */
  async links(login: Login, signal: AbortSignal): Promise<readonly OtherDashboard[]> {
    const found = await this.#ask(login, signal);
    return found.filter(({ url }) => new URL(url).hash !== "");
  }

  /**
   * Returns the addresses of the other dashboards, for the page's Content-Security-Policy. Never
   * throws.
   */
  async origins(signal: AbortSignal): Promise<readonly string[]> {
    if (this.#clock.monotonic() - this.#askedAtMs > KNOWN_MS) {
      const late = new Promise((resolve) => this.#clock.after(PATIENCE_MS, () => resolve(null)));
      await Promise.race([this.#ask(undefined, signal), late]);
    }
    return this.#origins;
  }

  async #ask(login: Login | undefined, signal: AbortSignal): Promise<readonly OtherDashboard[]> {
    this.#askedAtMs = this.#clock.monotonic();
    const others = await this.#others(signal).catch(() => []);
    const answers = await Promise.allSettled(others.map(async ({ id, name }) => {
      const { URL: url } = await callNode(
        nodeLink(this.#backend),
        id,
        KERNEL_CALLS.dashboard,
        login ?? {},
        { signal },
      );
      return { name, url: webAddress(url) };
    }));
    // A manager without a dashboard refuses the request.
    const found = answers.flatMap((it) =>
      it.status === "fulfilled" && it.value.url ? it.value : []
    );
    if (!signal.aborted) {
      this.#origins = [...new Set(found.map(({ url }) => new URL(url).origin))].sort();
    }
    return found;
  }

  async #others(signal: AbortSignal) {
    const { nodeId, manager } = this.#backend.localState();
    if (!manager) return [];
    const { managers } = await this.#backend.managersHeard(signal);
    const { value } = await this.#backend.read(
      (view) =>
        managers.filter((it) => it.reachable && it.nodeId !== nodeId).slice(0, MAX_ASKED)
          .map(({ nodeId: id }) => ({ id, name: nameOfNode(view, id) })),
      signal,
    );
    return value;
  }
}

/** The URL if browsers can open it as a page, otherwise an empty string. */
function webAddress(text: string): string {
  const url = URL.parse(text);
  return url && (url.protocol === "https:" || url.protocol === "http:") ? url.href : "";
}
