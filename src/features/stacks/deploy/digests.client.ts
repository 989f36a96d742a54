/** Sends digests in place of the large files that the cluster has, which matters on a slow link. */
import { digestOf } from "@/src/base/digest.ts";
import type { DeployTarget } from "../overview/project_state.model.ts";
import { contentsOf, pathKey, withContents } from "../request/digests.model.ts";
import type { DeployAnswer, DeployRequest } from "../request/request.model.ts";

/** A shorter content is always sent, so that a change of it needs no second request. */
const MIN_CHARS = 16 * 1024;

type Submit = (request: DeployRequest) => Promise<DeployAnswer>;
type Send = (
  request: DeployRequest & { Digests?: Record<string, string> },
) => Promise<DeployAnswer>;

/** Wraps `send`. A content that the manager lacks is in the next request, and in all later ones. */
export function withDigests({ Services, StoredPaths }: DeployTarget, send: Send): Submit {
  const lacking = new Set<string>();
  const mayBeStored = (key: string): boolean =>
    key.startsWith(pathKey("")) ? StoredPaths.map(pathKey).includes(key) : Services.length > 0;
  const sendShortened = async (request: DeployRequest): Promise<DeployAnswer> => {
    const contents = contentsOf(request);
    const Digests: Record<string, string> = {};
    for (const [key, content] of contents) {
      if (content.length < MIN_CHARS || lacking.has(key) || !mayBeStored(key)) continue;
      Digests[key] = await digestOf(content);
      contents.delete(key);
    }
    if (Object.keys(Digests).length === 0) return await send(request);
    const answer = await send({ ...withContents(request, contents), Digests });
    for (const key of answer.Lacks ?? []) lacking.add(key);
    return answer;
  };
  return async (request) => {
    const first = await sendShortened(request);
    if (!first.Lacks) return first;
    // Another deployment can replace more contents between the two requests.
    const second = await sendShortened(request);
    return second.Lacks ? await send(request) : second;
  };
}
