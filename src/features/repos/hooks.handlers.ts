import { FleetError } from "@/src/base/errors.ts";
import { repoSecretName } from "./repo.model.ts";
import { asActor } from "@/src/api/backend_wrappers.ts";
import type { Backend } from "@/src/api/backend.ts";
import { bodyText } from "@/src/api/ui/body.ts";

/** The body of a push webhook lists all changed files, so it can be long. */
const MAX_BODY_BYTES = 5 * 1024 * 1024;
/**
 * Maximum number of request bodies to read concurrently. The limit is needed because anybody who
 * knows a repository's name can send a webhook.
 */
const MAX_BODIES = 8;
const BODY_MS = 10_000;
let bodies = 0;
/** Headers with which GitHub, Forgejo and Gitea sign the body. */
const SIGNATURES = ["x-hub-signature-256", "x-forgejo-signature", "x-gitea-signature"];
const HASH = { name: "HMAC", hash: "SHA-256" } as const;

/**
 * Handles a webhook from the server of a Git repository. The webhook only makes the leader check
 * the repository now. A repeated request does no harm, because the deployed files come from the
 * repository and not from the webhook.
 * @throws FleetError forbidden if the request is not authenticated with the repository's secret
 */
export async function heardHook(backend: Backend, name: string, request: Request): Promise<void> {
  const { value } = await backend.read((view) => ({
    id: view.byName("repo", name)?.ID,
    secret: view.byName("secret", repoSecretName(name, "Hook"))?.Spec.Data,
  }));
  const { id, secret } = value;
  if (id === undefined || secret === undefined || !await isSigned(request, secret)) {
    throw new FleetError(
      "forbidden",
      "no repo with this name and secret: take both from fleet repo add --webhook",
    );
  }
  await asActor(backend, `webhook of ${name}`).call("repo.look", { id }, request.signal);
}

async function isSigned(request: Request, secret: string): Promise<boolean> {
  const { headers } = request;
  const raw = Uint8Array.fromBase64(secret);
  const key = await crypto.subtle.importKey("raw", raw, HASH, false, ["sign", "verify"]);
  // GitLab sends the secret itself. Compare hashes, so that timing reveals nothing about the
  // secret.
  const token = headers.get("x-gitlab-token");
  if (token !== null) {
    const given = await crypto.subtle.sign(HASH, key, new TextEncoder().encode(token));
    return await crypto.subtle.verify(HASH, key, given, raw);
  }
  for (const name of SIGNATURES) {
    const hex = headers.get(name)?.replace(/^sha256=/, "") ?? "";
    if (/^[0-9a-f]{64}$/.test(hex)) {
      const body = await bodyOf(request);
      return await crypto.subtle.verify(HASH, key, Uint8Array.fromHex(hex), body);
    }
  }
  return false;
}

/** @throws FleetError unavailable, timeout, or invalid if the body is too long */
async function bodyOf({ body }: Request): Promise<Uint8Array<ArrayBuffer>> {
  if (bodies >= MAX_BODIES) {
    throw new FleetError("unavailable", "too many webhooks arrive at once: send it again later");
  }
  bodies++;
  const limit = AbortSignal.timeout(BODY_MS);
  try {
    const timed = body?.pipeThrough(new TransformStream(), { signal: limit }) ?? null;
    return new TextEncoder().encode(await bodyText({ body: timed }, MAX_BODY_BYTES));
  } catch (error) {
    if (!limit.aborted) throw error;
    throw new FleetError("timeout", `the webhook took more than ${BODY_MS / 1_000} seconds`);
  } finally {
    bodies--;
  }
}
