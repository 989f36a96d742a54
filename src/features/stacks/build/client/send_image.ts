/** Sends an image from an engine to the cluster's registry. */
import { FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import { resultOf } from "@/src/base/http/result_lines.ts";
import { type LineLimit, readLines } from "@/src/base/lines.ts";
import type { ImportedLayers } from "@/src/features/images/model/local_image.ts";
import { type ApiClient, ApiError } from "@/src/client/client.ts";
import type { Builder } from "./choose_builder.ts";
import { clusterImage, IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { withoutBuildTag } from "@/src/features/images/model/build_tag.ts";

const LINE_LIMIT: LineLimit = {
  maxChars: 1024 * 1024,
  tooLong: () => new FleetError("unavailable", "the engine's answer has too long a line"),
};

/** Splits `name[:tag]`. A colon before a slash belongs to the registry's port. */
const NAME_AND_TAG = /^(.*?)(?::([^:/]+))?$/;

/** One line of the engine's progress during a push. */
interface PushLine {
  readonly status?: string;
  readonly id?: string;
  readonly errorDetail?: { readonly message?: string };
  readonly error?: string;
}

/**
 * Pushes an image from an engine to the cluster, skipping layers that the cluster already has.
 * @returns the digest, if the agent or the engine names it
 * @throws FleetError with the engine's reason
 */
export async function pushImage(
  { client }: Pick<Builder, "client">,
  reference: string,
  say: (line: string) => void,
): Promise<string | undefined> {
  const [, name = "", tag = "latest"] = NAME_AND_TAG.exec(reference) ?? [];
  const layers = await importByAgent(client, name, tag) ?? await pushByEngine(client, name, tag);
  say(storedLine(withoutBuildTag(reference), layers));
  return layers.Digest;
}

export const storedLine = (reference: string, { Sent, Known }: ImportedLayers): string =>
  `Stored ${reference} (layers sent: ${Sent}, in the cluster already: ${Known})`;

/**
 * Asks the agent to read the image directly from the Docker Engine's files, which is faster than a
 * push. Returns undefined if that is not possible.
 */
async function importByAgent(
  client: ApiClient,
  name: string,
  tag: string,
): Promise<ImportedLayers | undefined> {
  const repository = name.slice(`${IMAGE_REGISTRY}/`.length);
  try {
    const { body } = await client.request("POST", `/v2/${repository}/import/${tag}`);
    return await resultOf<ImportedLayers>({ body: body! });
  } catch (error) {
    // A plain Docker Engine does not support the import and returns an error.
    if (error instanceof ApiError || kindOf(error) === "unimplemented") return undefined;
    // `fetch` reports a response that breaks off as a TypeError.
    const reason = error instanceof TypeError
      ? new FleetError("unavailable", "the connection to the agent broke; try again when it runs")
      : error;
    throw new FleetError(
      kindOf(reason),
      withCause(`${name}:${withoutBuildTag(tag)} was not stored`, reason),
    );
  }
}

/** The cluster's registry needs no login, but the engine requires one anyway. */
const NO_LOGIN = btoa("{}");

/**
 * Lets the engine push an image to any registry, and counts the layers in its progress lines.
 * @throws FleetError with the engine's reason
 */
export async function pushByEngine(
  client: ApiClient,
  name: string,
  tag: string,
  login: string = NO_LOGIN,
): Promise<ImportedLayers> {
  const response = await client.request("POST", `/images/${name}/push`, {
    query: { tag },
    headers: { "X-Registry-Auth": login },
  });
  const isToCluster = clusterImage(name) !== undefined;
  let sent = 0;
  let known = 0;
  let digest: string | undefined;
  for await (const text of readLines(response.body ?? [], LINE_LIMIT)) {
    if (text.trim() === "") continue;
    const line = parsePushLine(text);
    const failure = line.errorDetail?.message || line.error;
    if (failure) {
      throw new FleetError(
        "unavailable",
        withCause(
          `${name}:${withoutBuildTag(tag)} was not stored`,
          isToCluster ? withReason(failure) : failure,
        ),
      );
    }
    digest ??= /: digest: (sha256:\w+)/.exec(line.status ?? "")?.[1];
    if (line.status === "Pushed") sent++;
    else if (/^(Layer already exists|Mounted from)/.test(line.status ?? "")) known++;
  }
  return { Sent: sent, Known: known, Digest: digest };
}

/**
 * Appends an explanation to a 403 error, because engines that use the containerd image store omit
 * the registry's reason.
 */
const withReason = (failure: string): string =>
  failure.endsWith("403 Forbidden")
    ? `${failure} (a worker cannot replace an image that was pushed on another node: use a manager)`
    : failure;

function parsePushLine(line: string): PushLine {
  try {
    return JSON.parse(line);
  } catch (error) {
    throw new FleetError("unavailable", `the engine's answer cannot be read: ${messageOf(error)}`);
  }
}
