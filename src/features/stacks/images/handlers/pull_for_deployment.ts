/**
 * Pulls an image of a deployment into this node's engine. It prefers the cluster's copy of the
 * image, which all other nodes then get too, and otherwise asks the image's registry.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { askWithLogins, type LookupLogins } from "@/src/api/routes/services/lookup_logins.ts";
import { messageOf } from "@/src/base/errors.ts";
import { copyById } from "@/src/features/images/model/engine_copy.ts";
import { copyOf, IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import { isPullLimit, pullLimitError } from "@/src/model/images/pull_limit.ts";
import { loginInHeader } from "@/src/model/images/registry_login.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { type EngineImage, EngineImages } from "./engine_images.ts";

const PULL_TIMEOUT_MS = 30 * 60_000;
/** Only this much of a pull's output is kept, because its error is in the last line. */
const TAIL_CHARS = 4_000;
const TOO_MANY_REQUESTS = 429;
const NO_REASON: PullFailure = { message: "the engine gives no reason" };

/** Why a pull has brought no image. */
export interface PullFailure {
  readonly message: string;
  /** The status of the engine's answer. Undefined unless the engine has given the reason. */
  readonly status?: number;
}

/** The result of a pull: either the image or the failure. */
export interface Pulled {
  readonly found?: EngineImage;
  readonly failure?: PullFailure;
}

interface ImageRequest {
  readonly image: string;
  /** Empty for the engine's own platform. */
  readonly platform: string;
  readonly logins: LookupLogins;
}

/** What the steps of one pull share. */
interface Pull extends ImageRequest {
  readonly parts: RouteParts;
  readonly engine: EngineImages;
  /** Ends with the request, or at the pull's time limit. */
  readonly signal: AbortSignal;
}

/** @throws FleetError conflict at the registry's limit. All other failures are in the result. */
export async function pullForDeployment(
  parts: RouteParts,
  request: ImageRequest,
  requestSignal: AbortSignal,
): Promise<Pulled> {
  const engine = new EngineImages(parts.ownEngine, requestSignal);
  const signal = AbortSignal.any([requestSignal, AbortSignal.timeout(PULL_TIMEOUT_MS)]);
  const pulled = await pullFromFirstSource({ ...request, parts, engine, signal })
    .catch((error: unknown): Pulled => {
      requestSignal.throwIfAborted();
      return { failure: { message: messageOf(error) } };
    });
  if (pulled.failure && isAtLimit(pulled.failure)) {
    throw pullLimitError(withoutDigest(request.image));
  }
  return pulled;
}

function isAtLimit({ status, message }: PullFailure): boolean {
  return status === TOO_MANY_REQUESTS || isPullLimit(message);
}

async function pullFromFirstSource(pull: Pull): Promise<Pulled> {
  const found = await pullFromCluster(pull);
  return found ? { found } : await pullFromRegistry(pull);
}

/** Undefined if the cluster has no copy for this node, or the pull brings no image. */
async function pullFromCluster(pull: Pull): Promise<EngineImage | undefined> {
  const { parts, engine, image, platform, logins, signal } = pull;
  const copy = copyOf(image);
  // The cluster keeps only the variants for its nodes' own architectures.
  if (!copy || platform) return undefined;
  const { value: stored } = await parts.own.read((view) => copyById(view, image), signal);
  if (stored) {
    const name = `${IMAGE_REGISTRY}/${stored.Name}@${stored.Digest}`;
    await readToEnd(await startPull(pull, name, {}));
    return await engine.byName(name);
  }
  // The person's header is passed on only if it really contains a login.
  const auth = loginInHeader(logins.given) ? logins.given : undefined;
  // `share` makes the cluster fetch the image, and says whether this node can pull it there.
  const isShared = await parts.publicImages?.share(image, auth, signal).catch(() => false);
  if (!isShared) return undefined;
  await readToEnd(await startPull(pull, copy, {}));
  return await engine.byName(image);
}

/** The pull has worked if the engine has the image afterwards, whatever its output says. */
async function pullFromRegistry(pull: Pull): Promise<Pulled> {
  const { engine, image, logins } = pull;
  const response = await askWithLogins(image, logins, (headers) => startPull(pull, image, headers));
  const output = await readToEnd(response);
  const found = await engine.byName(image);
  return found ? { found } : { failure: failureIn(output, response.status) };
}

function startPull(
  { parts, platform, signal }: Pull,
  source: string,
  headers: Record<string, string>,
): Promise<Response> {
  const query = new URLSearchParams({ fromImage: taggedImage(source), platform });
  const options = { method: "POST", negotiated: true, headers, signal } as const;
  return parts.ownEngine(`/images/create?${query}`, options);
}

/** Waits until the pull has ended, and returns the end of its output. */
async function readToEnd({ body }: Response): Promise<string> {
  let tail = "";
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    tail = (tail + text).slice(-TAIL_CHARS);
  }
  return tail;
}

/** The error in the last line of a pull's output. */
function failureIn(output: string, status: number): PullFailure {
  try {
    const { error, errorDetail, message } = JSON.parse(output.trim().split("\n").at(-1)!);
    const reason = errorDetail?.message ?? error ?? message;
    return reason ? { message: String(reason).replaceAll("\n", "; "), status } : NO_REASON;
  } catch {
    return NO_REASON;
  }
}
