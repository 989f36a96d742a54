/**
 * A request can name a large content by its digest, if the stack probably has it already. A content
 * is the data of a secret or config, or the archive of a mounted path.
 */
import { map, obj, opt, str } from "@/src/model/json.ts";
import { DeployRequest } from "./request.model.ts";

export const RequestWithDigests = obj({
  ...DeployRequest.entries,
  /** The SHA-256 of each content that `Folder` lacks, by its key in {@link contentsOf}. */
  Digests: opt(map(str)),
});

export const pathKey = (source: string): string => `path ${source}`;

/** The request's contents in base64, by `secret NAME`, `config NAME` or `path SOURCE`. */
export function contentsOf({ Folder }: DeployRequest): Map<string, string> {
  const contents = new Map(Object.entries(Folder?.Contents ?? {}));
  for (const { source, packed } of Folder?.Paths ?? []) {
    if (packed !== undefined) contents.set(pathKey(source), packed);
  }
  return contents;
}

/** The request with exactly these contents. */
export function withContents(
  request: DeployRequest,
  contents: ReadonlyMap<string, string>,
): DeployRequest {
  const { Folder } = request;
  if (!Folder) return request;
  const Contents = Object.fromEntries(
    [...contents].filter(([key]) => !key.startsWith(pathKey(""))),
  );
  const Paths = Folder.Paths?.map(({ packed: _, ...path }) => {
    const packed = contents.get(pathKey(path.source));
    return packed === undefined ? path : { ...path, packed };
  });
  return { ...request, Folder: { ...Folder, Contents, ...(Paths && { Paths }) } };
}
