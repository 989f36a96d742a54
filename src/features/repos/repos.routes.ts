import { bool, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { FORGES, type Repo, repoTroubles } from "./repo.model.ts";
import type { View } from "@/src/model/view.ts";
import type { Backend } from "@/src/api/backend.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { newestVersion } from "@/src/features/stacks/versions/model/rollback_parts.ts";

const DEFAULT_EVERY_MS = 2 * 60_000;
const HOOK_BYTES = 24;

const changeable = {
  Branch: opt(str),
  Tag: opt(str),
  EveryMs: opt(int),
  ReportURL: opt(str),
  /** `Token`, `Key` and `AgeKey` are plain text, not base64. */
  Token: opt(str),
  Key: opt(str),
  AgeKey: opt(str),
};
const UpdateBody = obj({ ...changeable, Report: opt(oneOf([...FORGES, ""])), Paused: opt(bool) });
const RepoBody = obj({
  Name: str,
  URL: str,
  ...changeable,
  Path: opt(str),
  Prune: opt(bool),
  Rules: opt(oneOf(["compose", "swarm"])),
  Approve: opt(bool),
  Report: opt(oneOf(FORGES)),
  /** Whether to create a secret that authenticates webhooks from the Git server. */
  Hook: opt(bool),
});
const LookBody = obj({ All: opt(bool), Approved: opt(str), Stacks: opt(list(str)) });

const idOf = async (backend: Backend, reference: string) =>
  (await backend.read((view) => lookUp(view, "repo", reference).ID)).value;

/** Routes under /fleet/repos, for the Git repositories that stacks are deployed from. */
export const repoRoutes: readonly Route[] = [
  route("GET /fleet/repos", "List Git repositories", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) => read(c, backend, (view) => listed(view)),
  }),
  route("GET /fleet/repos/:name", "Show a Git repository", {
    right: "see",
    sight: "view",
    serve: (c, { backend }) =>
      read(c, backend, (view) => shown(view, lookUp(view, "repo", c.req.param("name")))),
  }),
  route("POST /fleet/repos", "Add a Git repository", {
    dashboard: "operator",
    body: [RepoBody, "repo"],
    async serve(c, { backend, body }) {
      const { Token, Key, AgeKey, Hook, EveryMs = DEFAULT_EVERY_MS, ...spec } = body;
      const hook = Hook ? crypto.getRandomValues(new Uint8Array(HOOK_BYTES)).toHex() : undefined;
      const secrets = encoded({ Token, Key, AgeKey, Hook: hook });
      const args = { spec: { ...spec, EveryMs }, secrets };
      const { id } = await backend.call("repo.create", args, c.req.raw.signal);
      return c.json({ ID: id, ...(hook === undefined ? {} : { Hook: hook }) }, 201);
    },
  }),
  route("POST /fleet/repos/:name/update", "Change, pause or resume a Git repository", {
    dashboard: "operator",
    body: [UpdateBody, "repo"],
    async serve(c, { backend, body: { Token, Key, AgeKey, ...change } }) {
      const id = await idOf(backend, c.req.param("name"));
      const secrets = encoded({ Token, Key, AgeKey });
      await backend.call("repo.update", { id, change, secrets }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/repos/:name/look", "Look for commits, or approve one", {
    dashboard: "operator",
    body: [LookBody, "look"],
    async serve(c, { backend, body: { All: all = false, Approved: approved, Stacks: stacks } }) {
      const id = await idOf(backend, c.req.param("name"));
      const args = {
        ...{ id, all },
        ...(approved === undefined ? {} : { approved }),
        ...(stacks === undefined ? {} : { stacks }),
      };
      const { wish: Wish } = await backend.call("repo.look", args, c.req.raw.signal);
      return c.json({ Wish }, 202);
    },
  }),
  route("DELETE /fleet/repos/:name", "Remove a Git repository", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const id = await idOf(backend, c.req.param("name"));
      await backend.call("repo.remove", { id }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];

function encoded(secrets: Readonly<Record<string, string | undefined>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(secrets).flatMap(([kind, text]) =>
      text === undefined ? [] : [[kind, new TextEncoder().encode(text).toBase64()]]
    ),
  );
}

const listed = (view: View) =>
  [...view.all("repo")].sort((a, b) => a.Spec.Name < b.Spec.Name ? -1 : 1).map((repo) =>
    shown(view, repo)
  );

function shown(view: View, { HostKeys: _, ...repo }: Repo) {
  const Stopped = [...view.all("service")]
    .filter(({ Spec }) => isStopped(Spec) && Spec.Labels?.[REPO_LABEL] === repo.Spec.Name)
    .map(({ Spec }) => ({ Stack: Spec.Labels?.[STACK_LABEL] ?? "", Service: Spec.Name ?? "" }));
  const Warned = repo.Stacks.flatMap(({ Name: Stack }) => {
    const newest = newestVersion(view, Stack);
    return newest?.Warnings.length ? [{ Stack, Version: newest.Number }] : [];
  });
  return {
    ...repo,
    Troubles: repoTroubles({ ...repo }, Date.now()),
    ...(Stopped.length > 0 ? { Stopped } : {}),
    ...(Warned.length > 0 ? { Warned } : {}),
  };
}
