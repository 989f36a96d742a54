import { fetchOutside, type OutsideRequest } from "@/src/adapters/outgoing/fetch_outside.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { webAddressOf } from "../core/addresses.ts";
import { isOverSsh, type RepoSpec } from "../repo.model.ts";

const TIMEOUT_MS = 30_000;
const MAX_TEXT = 140;
const GITHUB = "https://github.com";

export interface CommitStatus {
  readonly state: "pending" | "success" | "failure";
  readonly text: string;
}

/**
 * Reports the status of a commit to the repository's server.
 * @throws FleetError unavailable when the server answers with an error
 */
export async function reportCommit(
  spec: RepoSpec,
  token: string,
  commit: string,
  { state, text }: CommitStatus,
  authorities: readonly string[] = [],
): Promise<void> {
  const { Name, Report } = spec;
  const { server, path } = addressOf(spec);
  const context = `fleet/${Name}`;
  const description = text.slice(0, MAX_TEXT);
  const [target, headers, body] = Report === "gitlab"
    ? [
      `${server}/api/v4/projects/${encodeURIComponent(path)}/statuses/${commit}`,
      { "private-token": token },
      { state: state === "failure" ? "failed" : state, name: context, description },
    ] as const
    : [
      `${apiOf(server, Report)}/repos/${path}/statuses/${commit}`,
      { authorization: `token ${token}` },
      { state, context, description },
    ] as const;
  const { host } = new URL(target);
  using client = Deno.createHttpClient({ caCerts: [...authorities] });
  const init: OutsideRequest = {
    client,
    authorities,
    method: "POST",
    headers: { ...headers, "content-type": "application/json" },
    body: JSON.stringify(body),
    // A redirect could send the token to another server.
    redirect: "manual",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  };
  const response = await fetchOutside(target, init).catch((error: unknown) => {
    throw new FleetError("unavailable", withCause(`${host} cannot be reached`, error));
  });
  await response.body?.cancel();
  if (response.ok) return;
  // GitLab rejects "pending" if the commit is already pending, which can happen after a leader
  // change.
  if (Report === "gitlab" && state === "pending" && response.status === 400) return;
  throw new FleetError(
    "unavailable",
    `${host} answers ${response.status}${meaningOf(response.status, server)}`,
  );
}

function meaningOf(status: number, server: string): string {
  if (status === 401 || status === 403) {
    return ": it needs a token that may write the status of commits (--token-file)";
  }
  if (status > 405 || status === 400) return "";
  return `: the server's address is not ${server} (--report-url), or the token may not write there (--token-file)`;
}

function apiOf(server: string, forge: RepoSpec["Report"]): string {
  if (forge !== "github") return `${server}/api/v1`;
  return server === GITHUB ? "https://api.github.com" : `${server}/api/v3`;
}

/** The web address of the repository's server, and the repository's path on it. */
function addressOf({ URL: url, Report, ReportURL }: RepoSpec): { server: string; path: string } {
  const { origin, pathname } = webAddressOf(url);
  const parts = pathname.replace(/(\.git)?\/*$/, "").split("/").filter(Boolean);
  const given = ReportURL?.replace(/\/+$/, "");
  // Only GitLab nests groups. Elsewhere, all before OWNER/NAME belongs to the server's address.
  const ofGitLab = given === undefined || isOverSsh(url)
    ? 0
    : new URL(given).pathname.split("/").filter(Boolean).length;
  const prefix = Report === "gitlab" ? ofGitLab : -2;
  return {
    server: given ?? [origin, ...parts.slice(0, prefix)].join("/"),
    path: parts.slice(prefix).join("/"),
  };
}
