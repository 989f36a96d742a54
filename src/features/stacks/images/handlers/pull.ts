/**
 * Serves `fleet compose pull` by pulling an image into this node's engine. That is enough for the
 * whole cluster, because the next `fleet up` deploys the image that this engine has under the tag.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { askWithLogins, lookupLogins } from "@/src/api/routes/services/lookup_logins.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { readLines } from "@/src/base/lines.ts";
import { maybeJson } from "@/src/base/parse_json.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";
import type { PullAnswer, PullRequest } from "../model/pull_request.ts";

const PULL_TIMEOUT_MS = 30 * 60_000;
const MAX_LINE_CHARS = 64 * 1024;

/**
 * Pulls with the person's login or the cluster's.
 * @throws FleetError invalid, unavailable; conflict for a clone
 */
export async function pullImage(
  { own, ownEngine }: RouteParts,
  stack: string,
  { Image, Platform: platform = "", IfMissing, Login }: PullRequest,
  requestSignal: AbortSignal,
): Promise<PullAnswer> {
  if (!isImageReference(Image)) {
    throw new FleetError("invalid", `"${Image}" is no name of an image`);
  }
  const { value: clone } = await own.read((view) => cloneOf(view, stack), requestSignal);
  if (clone) {
    throw new FleetError(
      "conflict",
      `the next deployment of ${clone.Of} would get a pulled ${Image} too: update only the clone with "fleet up --pull always"`,
    );
  }
  const signal = AbortSignal.any([requestSignal, AbortSignal.timeout(PULL_TIMEOUT_MS)]);
  if (IfMissing) {
    const inspection = await ownEngine(`/images/${Image}/json`, {
      method: "GET",
      negotiated: true,
      signal,
    });
    await inspection.body?.cancel();
    if (inspection.ok) return { WasPresent: true };
  }
  const path = `/images/create?${new URLSearchParams({ fromImage: taggedImage(Image), platform })}`;
  const response = await askWithLogins(
    Image,
    lookupLogins(own, Login, signal),
    (headers) => ownEngine(path, { method: "POST", negotiated: true, headers, signal }),
  );
  const reason = await readFailure(Image, response);
  if (reason !== undefined) {
    throw new FleetError("unavailable", withCause(`${Image} cannot be pulled`, reason));
  }
  return { WasPresent: false };
}

/** Reads the engine's answer to a pull to its end. Returns why the pull has failed, if it has. */
async function readFailure(image: string, response: Response): Promise<string | undefined> {
  let reason = response.ok ? undefined : `status ${response.status}`;
  if (!response.body) return reason;
  const tooLong = () =>
    new FleetError("unavailable", `${image} cannot be pulled: the engine's answer is too long`);
  for await (const line of readLines(response.body, { maxChars: MAX_LINE_CHARS, tooLong })) {
    const { error, message } = (maybeJson(line) ?? {}) as { error?: string; message?: string };
    if (!response.ok) reason = message ?? reason;
    // After the first line of progress, the engine can report a failure only in another line.
    reason = error ?? reason;
  }
  return reason;
}
