import type { Hono } from "hono";
import { bool, int, list, obj, oneOf, opt, str } from "../../../model/json.ts";
import { FORGES, repoTroubles } from "../model/repo.ts";
import type { Repo } from "../model/repo.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../../api/backend.ts";
import { lookUp } from "../../../api/routes/lookup.ts";
import { bodyOf } from "../../../api/routes/query.ts";
import { read } from "../../../api/routes/read.ts";

const DEFAULT_EVERY_MS = 2 * 60_000;
const HOOK_BYTES = 24;

const RepoBody = obj({
  Name: str,
  URL: str,
  Branch: opt(str),
  Path: opt(str),
  EveryMs: opt(int),
  Prune: opt(bool),
  Approve: opt(bool),
  Report: opt(oneOf(FORGES)),
  /** `Token`, `Key` and `AgeKey` are plain text, not base64. */
  Token: opt(str),
  Key: opt(str),
  AgeKey: opt(str),
  /** Whether to create a secret that authenticates webhooks from the Git server. */
  Hook: opt(bool),
});
const LookBody = obj({ All: opt(bool), Approved: opt(str), Stacks: opt(list(str)) });

/** Routes under /fleet/repos, for the Git repositories that stacks are deployed from. */
export function repoRoutes(app: Hono, backend: Backend): void {
  const idOf = async (reference: string) =>
    (await backend.read((view) => lookUp(view, "repo", reference).ID)).value;

  app.get("/fleet/repos", (c) => read(c, backend, (view) => listed(view)));
  app.get(
    "/fleet/repos/:name",
    (c) => read(c, backend, (view) => shown(lookUp(view, "repo", c.req.param("name")))),
  );
  app.post("/fleet/repos", async (c) => {
    const { Token, Key, AgeKey, Hook, EveryMs = DEFAULT_EVERY_MS, ...spec } = await bodyOf(
      c,
      RepoBody,
      "repo",
    );
    const hook = Hook ? crypto.getRandomValues(new Uint8Array(HOOK_BYTES)).toHex() : undefined;
    const secrets = Object.fromEntries(
      Object.entries({ Token, Key, AgeKey, Hook: hook }).flatMap(([kind, text]) =>
        text === undefined ? [] : [[kind, new TextEncoder().encode(text).toBase64()]]
      ),
    );
    const args = { spec: { ...spec, EveryMs }, secrets };
    const { id } = await backend.call("repo.create", args, c.req.raw.signal);
    return c.json({ ID: id, ...(hook === undefined ? {} : { Hook: hook }) }, 201);
  });
  app.post("/fleet/repos/:name/look", async (c) => {
    const { All: all = false, Approved: approved, Stacks: stacks } = await bodyOf(
      c,
      LookBody,
      "look",
    );
    const id = await idOf(c.req.param("name"));
    const args = {
      ...{ id, all },
      ...(approved === undefined ? {} : { approved }),
      ...(stacks === undefined ? {} : { stacks }),
    };
    const { wish: Wish } = await backend.call("repo.look", args, c.req.raw.signal);
    return c.json({ Wish }, 202);
  });
  app.delete("/fleet/repos/:name", async (c) => {
    const id = await idOf(c.req.param("name"));
    await backend.call("repo.remove", { id }, c.req.raw.signal);
    return c.body(null, 204);
  });
}

const listed = (view: View) =>
  [...view.all("repo")].sort((a, b) => a.Spec.Name < b.Spec.Name ? -1 : 1).map(shown);

function shown({ HostKeys: _, ...repo }: Repo) {
  return { ...repo, Troubles: repoTroubles({ ...repo }, Date.now()) };
}
