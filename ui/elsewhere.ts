import { getJson, hasSecret, openLink } from "./api.ts";

/** Another manager's dashboard, with a log-in link for it. */
export interface Elsewhere {
  readonly name: string;
  readonly url: string;
}

/**
 * How often the log-in links are renewed. A link is valid for 5 min, and failover uses it only
 * until it is `USABLE_MS` old.
 */
const RENEW_MS = 60_000;
const USABLE_MS = 4 * 60_000;
/**
 * Delay before each attempt to fail over to another manager. It gives the page's own manager time
 * to return, for example after an upgrade.
 */
export const MOVE_AFTER_MS = 10_000;
const TIMEOUT_MS = 3_000;

let known: readonly Elsewhere[] = [];
let knownSince = 0;

/** The dashboards of other managers that this browser may be able to reach. */
export function othersKnown(): readonly Elsewhere[] {
  return known.filter(({ url }) => isReachable(url));
}

/**
 * Regularly requests new links to the other managers' dashboards, until the returned function is
 * called.
 */
export function keepLinks(): () => void {
  const controller = new AbortController();
  const renew = () =>
    getJson<Elsewhere[]>("/live/elsewhere", controller.signal).then(
      (found) => {
        known = found;
        knownSince = Date.now();
      },
      () => {
        // On failure, keep the previous links: they are needed precisely when the agent is down.
      },
    );
  void renew();
  const timer = setInterval(() => void renew(), RENEW_MS);
  return () => {
    controller.abort();
    clearInterval(timer);
  };
}

/**
 * Fails over by opening this page on another manager. Returns false if no other manager answers, or
 * if the log-in links are too old.
 *
 * `after` says how the connection to the current manager failed. For `"silence"`, the current
 * manager is probed first. If it responds, the page stays there, because the fault may have been in
 * the browser's own network.
 */
export async function moveOn(after: "silence" | "refusal"): Promise<boolean> {
  if (Date.now() - knownSince > USABLE_MS) return false;
  if (after === "silence" && await answers(location.href)) return false;
  for (const { url } of othersKnown()) {
    if (!await answers(url)) continue;
    location.replace(`${url}${location.hash.replace(/^#(?=\/)/, "")}`);
    return true;
  }
  return false;
}

/**
 * Tries to log in at this page's address, using the log-in links issued for other managers. This
 * works if one of those managers now answers at the address, for example behind a shared DNS name
 * or a tunnel. Returns whether the login succeeded.
 */
export async function logInAgain(): Promise<boolean> {
  // After a log-out in another tab, this tab must not log in again.
  const links = hasSecret() ? known : [];
  known = [];
  for (const { url } of links) {
    const link = /#link=([\w-]+)/.exec(url)?.[1];
    if (link && await openLink(link).then(() => true, () => false)) return true;
  }
  return false;
}

/**
 * Whether a manager answers at the URL. The status is not checked, because the page cannot read
 * cross-origin responses.
 */
function answers(url: string): Promise<boolean> {
  return fetch(new URL("/alive", url), {
    mode: "no-cors",
    credentials: "omit",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).then(() => true, () => false);
}

/** False for a loopback URL, which leads to the browser's own machine rather than to a manager. */
function isReachable(url: string): boolean {
  const { hostname } = new URL(url);
  return !/^(localhost|127\..*|\[::1\])$/.test(hostname);
}
