import { FleetError, messageOf } from "../../../base/errors.ts";
import { isOverSsh } from "../model/repo.ts";
import type { RepoSpec } from "../model/repo.ts";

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
  { Name, URL: url, Report }: RepoSpec,
  token: string,
  commit: string,
  { state, text }: CommitStatus,
): Promise<void> {
  const { origin, path } = addressOf(url);
  const context = `fleet/${Name}`;
  const description = text.slice(0, MAX_TEXT);
  const [target, headers, body] = Report === "gitlab"
    ? [
      `${origin}/api/v4/projects/${encodeURIComponent(path)}/statuses/${commit}`,
      { "private-token": token },
      { state: state === "failure" ? "failed" : state, name: context, description },
    ] as const
    : [
      `${apiOf(origin, Report)}/repos/${path}/statuses/${commit}`,
      { authorization: `token ${token}` },
      { state, context, description },
    ] as const;
  const response = await fetch(target, {
    method: "POST",
    headers: { ...headers, "content-type": "application/json" },
    body: JSON.stringify(body),
    // A redirect could send the token to another server.
    redirect: "error",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch((error: unknown) => {
    const { host } = new URL(target);
    throw new FleetError("unavailable", `${host} cannot be reached: ${messageOf(error)}`);
  });
  await response.body?.cancel();
  if (response.ok) return;
  // GitLab rejects "pending" if the commit is already pending, which can happen after a leader
  // change.
  if (Report === "gitlab" && state === "pending" && response.status === 400) return;
  throw new FleetError("unavailable", `${new URL(target).host} answers ${response.status}`);
}

function apiOf(origin: string, forge: RepoSpec["Report"]): string {
  if (forge !== "github") return `${origin}/api/v1`;
  return origin === GITHUB ? "https://api.github.com" : `${origin}/api/v3`;
}

/** The web address of the repository's server, and the repository's path on it. */
function addressOf(url: string): { origin: string; path: string } {
  const plain = (path: string) => path.replace(/^\/+/, "").replace(/(\.git)?\/*$/, "");
  if (!isOverSsh(url)) {
    const { origin, pathname } = new URL(url);
    return { origin, path: plain(pathname) };
  }
  const [, host, path] = /^(?:ssh:\/\/)?(?:[^@/]*@)?([^:/]+)(?::\d+(?=\/))?[:/](.*)$/.exec(url) ??
    [];
  return { origin: `https://${host}`, path: plain(path ?? "") };
}
