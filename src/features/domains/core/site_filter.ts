import { hostProblems, servable } from "../model/servable_domains.ts";
import type { WebSite } from "@/src/model/calls/session.ts";

/** A search ends after this many finds, so that changes of tasks do not wait long for it. */
const MAX_FINDS = 4;
const MAX_NAMED = 5;

/** Asks HAProxy about a configuration with these sites, and returns its reason for a refusal. */
type Trial = (sites: readonly WebSite[]) => Promise<string | undefined>;

/** The sites of one service on one host are served or left out together; see `hostProblems`. */
const groupsOf = (
  sites: readonly WebSite[],
): WebSite[][] => [...Map.groupBy(sites, ({ serviceId, Host }) => `${serviceId} ${Host}`).values()];

/** Keeps sites out of the proxy's configuration that would make HAProxy refuse all of it. */
export class SiteFilter {
  /** The groups that HAProxy has refused, as JSON. A changed group therefore gets a new trial. */
  #refused = new Set<string>();

  served(sites: readonly WebSite[]): WebSite[] {
    return this.#usable(sites).flatMap(servable);
  }

  /** Names the sites that are left out. HAProxy's own reason is not shown: it can quote a hash. */
  problem(sites: readonly WebSite[]): string | undefined {
    const names = groupsOf(sites).filter((group) => this.#isBad(group))
      .map(([site]) => `${site!.Host} of service ${site!.service}`);
    if (names.length === 0) return undefined;
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
    const named = names.slice(0, MAX_NAMED).join(", ") + more;
    return `the proxy cannot serve ${named}: correct the paths and logins of these domains`;
  }

  /** Finds sites that HAProxy refuses, by bisection. Returns whether there were any. */
  async search(sites: readonly WebSite[], trial: Trial): Promise<boolean> {
    const fails = async (groups: readonly WebSite[][]) =>
      await trial(groups.flatMap(servable)) !== undefined;
    const present = new Set(groupsOf(sites).map((group) => JSON.stringify(group)));
    this.#refused = this.#refused.intersection(present);
    let left = this.#usable(sites);
    if (left.length === 0 || await fails([])) return false;
    let finds = 0;
    for (; finds < MAX_FINDS && await fails(left); finds++) {
      // The first `good` groups pass, and the first `bad` groups do not.
      let [good, bad] = [0, left.length];
      while (bad - good > 1) {
        const middle = Math.floor((good + bad) / 2);
        if (await fails(left.slice(0, middle))) bad = middle;
        else good = middle;
      }
      this.#refused.add(JSON.stringify(left[good]));
      left = left.toSpliced(good, 1);
    }
    return finds > 0;
  }

  /** Gives all sites a new trial. */
  forget(): void {
    this.#refused.clear();
  }

  #usable(sites: readonly WebSite[]): WebSite[][] {
    return groupsOf(sites).filter((group) => !this.#isBad(group));
  }

  #isBad(group: readonly WebSite[]): boolean {
    return hostProblems(group).size > 0 ||
      (this.#refused.size > 0 && this.#refused.has(JSON.stringify(group)));
  }
}
