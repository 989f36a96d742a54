import { clusterOf, type View } from "@/src/model/view.ts";
import { isPublicHost, NO_AUTHORITY } from "@/src/features/domains/model/certificate.ts";
import { type Repo, type RepoAccess, type RepoSecret, repoSecretName } from "../repo.model.ts";
import { webAddressOf } from "./addresses.ts";

/** @throws FleetError invalid if the repository's address has no valid host */
export function accessTo(view: View, { ID: id, Spec, HostKeys }: Repo): RepoAccess {
  const secret = (kind: RepoSecret) => {
    const data = view.byName("secret", repoSecretName(Spec.Name, kind))?.Spec.Data;
    if (data === undefined) return {};
    return { [kind]: new TextDecoder().decode(Uint8Array.fromBase64(data)) };
  };
  return {
    id,
    url: Spec.URL,
    branch: Spec.Branch,
    tag: Spec.Tag,
    authorities: authoritiesFor(view, webAddressOf(Spec.ReportURL ?? Spec.URL).hostname),
    path: Spec.Path,
    hostKeys: HostKeys,
    secrets: { ...secret("Token"), ...secret("Key"), ...secret("AgeKey") },
  };
}

/**
 * The authorities of the cluster's domains, because the Git server can be one of its services. The
 * cluster signs a stopgap for any public name that a deployer claims, so its own root does not
 * count for public names.
 */
function authoritiesFor(view: View, host: string): string[] {
  const { Authority, AuthorityRoot, RootCert } = clusterOf(view)?.Web ?? {};
  const isOwn = !isPublicHost(host) || Authority === NO_AUTHORITY;
  return [AuthorityRoot, isOwn ? RootCert : undefined].flatMap((root) => root || []);
}
