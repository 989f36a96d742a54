import { perObject } from "@/src/base/per_object.ts";
import { type Domain, placeProblem } from "@/src/model/domains/domain.ts";
import { isLogin } from "@/src/model/domains/domain_logins.ts";

/** Cached, because a service can have thousands of logins, and each new assignment asks again. */
const validLogins = perObject((logins: readonly string[]) => logins.filter(isLogin));

/**
 * Finds the hosts of one service that the proxy cannot serve, with the reasons. Stored services
 * can have them. A bad path takes its whole host with it, because its requests would otherwise
 * reach a shorter path, which may ask for another login.
 */
export function hostProblems(domains: readonly Domain[]): ReadonlyMap<string, string> {
  return new Map(domains.flatMap((domain) => {
    const problem = domain.Logins?.length && validLogins(domain.Logins).length === 0
      ? "none of its logins is valid: create them again with htpasswd -nB NAME"
      : placeProblem(domain);
    return problem === undefined ? [] : [[domain.Host, problem]];
  }));
}

/** The domains of one service without bad hosts, and without malformed logins. */
export function servable<T extends Domain>(domains: readonly T[]): T[] {
  const problems = hostProblems(domains);
  return domains.filter(({ Host }) => !problems.has(Host))
    .map((domain) => domain.Logins ? { ...domain, Logins: validLogins(domain.Logins) } : domain);
}
