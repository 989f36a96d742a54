/** The words for protection that no label names. */
import { shellWord } from "@/src/base/shell_words.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import type { ProtectedDomain } from "@/src/model/domains/protected_domains.ts";
import { isRestricted, type Restrictions } from "@/src/model/domains/protection.ts";

/** Such as `its login and allow=private`. */
export function protectionText({ Logins, Allow }: Restrictions): string {
  const options = Allow?.map((entry) => `allow=${entry}`).join(",");
  return [Logins && "its login", options].filter(Boolean).join(" and ");
}

/** One sentence for each domain whose protection stays, although its labels do not name it. */
export function keptWarnings(domains: readonly ProtectedDomain[]): string[] {
  return domains.filter(({ kept }) => isRestricted(kept)).map((domain) => {
    const name = domainName(domain);
    const command = `fleet domain unprotect ${shellWord(name)}`;
    return `${name} keeps ${protectionText(domain.kept)}; to end that: ${command}`;
  });
}
