/** The routes that list, download and restore single files and folders of a stack's backup. */
import type { Context } from "hono";
import { checkStack } from "@/src/core/access/changes.ts";
import { STREAM_HEADER } from "@/src/api/front/write_response.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { looseBoolean, plainText } from "@/src/api/routes/query.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { readTar, type TarItem, writeTar } from "@/src/base/tar_stream.ts";
import { bool, obj, opt, str } from "@/src/model/json.ts";
import { timeMs } from "@/src/model/meta.ts";
import { askAnyNode } from "../repository/handlers/read_repository.ts";
import { pathOfPart, savedName } from "./core/backup_paths.ts";
import { FILE_CALLS } from "./file_calls.model.ts";
import { findPath, type FoundPath, isBelow, type PathRequest } from "./handlers/find_path.ts";
import { olderFiles } from "./handlers/older_files.ts";
import { putKeptFiles, putPath } from "./handlers/put_path.ts";
import { lookUp, stackIn } from "@/src/api/routes/lookup.ts";

const PathRestoreBody = obj({ Path: str, Backup: opt(str), DryRun: opt(bool) });
const PutBackBody = obj({ Node: str, DryRun: opt(bool) });

function requestOf(
  c: Context,
  parts: RouteParts,
  { path = "", backup = "" }: { path?: string | undefined; backup?: string | undefined },
): PathRequest {
  const stack = stackIn(c);
  if (parts.person) checkStack(parts.person, stack);
  return { ...parts, stack, path, wanted: backup, signal: c.req.raw.signal };
}

/** Finds a path that lies in one volume or folder, or has only the project's own files. */
async function findWhole(request: PathRequest): Promise<FoundPath> {
  if (request.path === "") throw new FleetError("invalid", "name a file or folder of the backup");
  const found = await findPath(request);
  const { record, meaning, listing: { Entry } } = found;
  if (meaning.kind === "data") return found;
  const part = record.Parts.find((part) => isBelow(record, part, Entry.Path));
  if (!part) return found;
  throw new FleetError(
    "invalid",
    `${Entry.Path} is not saved as one folder: name a path in it, such as ${
      pathOfPart(record, part)
    }`,
  );
}

async function archiveOf(
  { own, signal }: PathRequest,
  { meaning, listing: { Backup, Entry }, ownFiles }: FoundPath,
): Promise<AsyncIterable<Uint8Array>> {
  if (meaning.kind === "host") {
    const { projectArchive } = await import("./core/project_tree.ts");
    return writeTar(projectArchive(ownFiles.tree, meaning.path, timeMs(Backup.Time)));
  }
  const { part, inner } = meaning;
  const args = { snapshot: part.Snapshot, name: savedName(part), inner, as: Entry.Name };
  return await askAnyNode(own, FILE_CALLS["backup-archive"], args, signal);
}

/** The file, and then the files in which SQLite keeps its newest writes, all of one snapshot. */
async function* withSqliteLogs(
  request: PathRequest,
  found: FoundPath,
  archive: AsyncIterable<Uint8Array>,
): AsyncGenerator<TarItem> {
  const { meaning, listing } = found;
  yield* readTar(archive);
  if (meaning.kind !== "data") return;
  for (const Entry of listing.Entries.slice(1)) {
    const inner = meaning.inner + Entry.Name.slice(listing.Entry.Name.length);
    const log = { ...found, meaning: { ...meaning, inner }, listing: { ...listing, Entry } };
    yield* readTar(await archiveOf(request, log));
  }
}

/** The bytes of an archive's only file. The stream fails if the archive lacks its end. */
async function* contentOf(archive: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const { body } of readTar(archive)) yield* body;
}

/** An app has chosen the name and the bytes, so a browser must save them and never render them. */
function attachmentHeaders(name: string): Record<string, string> {
  const escaped = encodeURIComponent(name.toWellFormed())
    .replace(/['()*]/g, (char) => `%${char.charCodeAt(0).toString(16)}`);
  return {
    "content-type": "application/octet-stream",
    "content-disposition": `attachment; filename*=UTF-8''${escaped}`,
    "x-content-type-options": "nosniff",
    "content-security-policy": "default-src 'none'; sandbox",
    "cache-control": "no-store",
    [STREAM_HEADER]: "1",
  };
}

export const fileRoutes: readonly Route[] = [
  route("GET /fleet/stacks/:stack/backup-files", "List a folder of a stack's backup", {
    right: "deploy",
    sight: "route",
    dashboard: "operator",
    query: { path: plainText, backup: plainText, pattern: plainText, older: looseBoolean },
    async serve(c, parts) {
      const { pattern } = parts.query;
      const request = { ...requestOf(c, parts, parts.query), pattern };
      const found = await findPath(request);
      const Older = parts.query.older ? await olderFiles(request, found) : undefined;
      return c.json({ ...found.listing, ...(Older && { Older }) });
    },
  }),
  /** With `logs`, an SQLite file that has a `-wal` file or the like comes in one archive with it. */
  route(
    "GET /fleet/stacks/:stack/backup-download",
    "Download a file of a stack's backup, or a folder as a tar archive",
    {
      right: "deploy",
      sight: "route",
      dashboard: "operator",
      query: { path: plainText, backup: plainText, tar: looseBoolean, logs: looseBoolean },
      async serve(c, parts) {
        const request = requestOf(c, parts, parts.query);
        const { own, stack, signal } = request;
        const found = await findWhole(request);
        const { Backup, Entry: { Name, Path, Type, Size }, Entries } = found.listing;
        if (Type !== "file" && Type !== "folder") {
          const what = Type === "link" ? "a link" : "no regular file";
          throw new FleetError("invalid", `${Path} is ${what}: name a file, or a folder`);
        }
        await own.call("stack.download", { name: stack }, signal);
        own.log("info", `sending ${JSON.stringify(Path)} of ${stack} from backup ${Backup.ID}`);
        const archive = await archiveOf(request, found);
        if (parts.query.logs && Type === "file" && Entries.length > 1) {
          const whole = writeTar(withSqliteLogs(request, found, archive));
          return c.body(ReadableStream.from(whole), 200, attachmentHeaders(`${Name}.tar`));
        }
        if (parts.query.tar || Type === "folder") {
          const headers = attachmentHeaders(`${Name}.tar`);
          return c.body(ReadableStream.from(archive), 200, headers);
        }
        // With the length, a browser notices a download that has ended early.
        const headers = { ...attachmentHeaders(Name), "content-length": String(Size) };
        return c.body(ReadableStream.from(contentOf(archive)), 200, headers);
      },
    },
  ),
  route("POST /fleet/stacks/:stack/restore-path", "Restore a file or folder while the stack runs", {
    right: "deploy",
    sight: "route",
    dashboard: "operator",
    body: [PathRestoreBody, "restore"],
    async serve(c, parts) {
      const { Path: path, Backup: backup, DryRun = false } = parts.body;
      const request = requestOf(c, parts, { path, backup });
      return c.json(await putPath(request, await findWhole(request), DryRun));
    },
  }),
  route(
    "POST /fleet/volumes/:id/put-back",
    "Bring back the files that a restore of a path replaced",
    {
      dashboard: "operator",
      body: [PutBackBody, "restore"],
      async serve(c, { backend, body: { Node, DryRun = false } }) {
        const { value: NodeID } = await backend.read((view) => lookUp(view, "node", Node).ID);
        const tree = { ID: c.req.param("id"), NodeID };
        return c.json(await putKeptFiles(backend, tree, DryRun, c.req.raw.signal));
      },
    },
  ),
];
