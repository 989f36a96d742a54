/**
 * Finds or plans the packed secrets, named `STACK_file.NUMBER.NAME.PART`. New content gets a new
 * number, so an older version still names the files of its time. A digest in the name would let
 * viewers test guesses at a password.
 */
import type { FileRequest } from "@/src/core/stack/convert/convert_files.ts";
import { fileIds, SUPERSEDED_LABEL } from "@/src/model/files/file_versions.ts";
import type { Secret } from "@/src/model/files/secret.ts";
import { pack, PACKED_LABEL, PART_CHARS, unpack } from "@/src/model/project_files/packed_files.ts";
import type { PlannedBind } from "./planned_bind.ts";
import type { Surroundings } from "./surroundings.ts";

type StoredPart = Pick<Secret, "ID" | "Spec">;

/** A secret to create, with its data in base64. */
type NewPart = FileRequest & { readonly data: string };

interface PackedSecrets {
  /** The names of the secrets, by the absolute path of their file or folder. */
  readonly parts: Map<string, string[]>;
  /** The secrets that the cluster lacks. */
  readonly packed: NewPart[];
}

/** The room in a secret's name for STACK and NAME together. NAME is cut to fit. */
const NAME_CHARS = 49;

const nameOf = (secret: StoredPart): string => secret.Spec.Name ?? "";
const numberOf = (secret: StoredPart): number => Number(nameOf(secret).split(".")[1]) || 0;
const partNumberOf = (secret: StoredPart): number => Number(nameOf(secret).split(".").at(-1));

/**
 * Gives each path whose content the cluster must store (`travels`) its secrets. Existing secrets
 * are reused if they have the same content. `running` has the specs of all services.
 * @param secrets the stack's existing secrets
 */
export function packedSecrets(
  binds: readonly PlannedBind[],
  { stack, running, isCheckedOut }: Surroundings,
  secrets: readonly StoredPart[],
): PackedSecrets {
  const parts = new Map<string, string[]>();
  const packed: NewPart[] = [];
  const paths = new Set(binds.filter((bind) => bind.travels).map((bind) => bind.path));
  if (paths.size === 0) return { parts, packed };
  const newestFirst = secrets
    .filter((secret) => secret.Spec.Labels?.[PACKED_LABEL] !== undefined)
    .sort((a, b) => numberOf(b) - numberOf(a) || partNumberOf(a) - partNumberOf(b));
  const usedIds = running.flatMap((spec) => fileIds(spec.TaskTemplate?.ContainerSpec, "secret"));
  let lastNumber = newestFirst[0] ? numberOf(newestFirst[0]) : 0;
  for (const { source, relative = "", packed: sent = "" } of paths) {
    const copies = inUseFirst(storedCopies(newestFirst, relative), usedIds);
    const storedContent = copies[0]?.map((part) => part.Spec.Data).join("");
    const content = isCheckedOut && storedContent ? withStoredOwners(sent, storedContent) : sent;
    // A piece is the data of one part. `source` is the absolute path, and `relative` like `./conf`.
    const pieces = splitIntoPieces(content);
    const stored = findStoredCopy(pieces, copies);
    if (stored) {
      parts.set(source, stored.map(nameOf));
      continue;
    }
    lastNumber++;
    const created = newParts(pieces, { stack, relative, number: lastNumber });
    parts.set(source, created.map((part) => part.name));
    packed.push(...created);
  }
  return { parts, packed };
}

function splitIntoPieces(content: string): string[] {
  const pieces: string[] = [];
  for (let start = 0; start < content.length; start += PART_CHARS) {
    pieces.push(content.slice(start, start + PART_CHARS));
  }
  return pieces;
}

/**
 * The stored copies of one path, each as the list of its parts. `PACKED_LABEL` has the relative
 * path of a part, and `SUPERSEDED_LABEL` marks a secret that a newer one has replaced.
 */
function storedCopies(secrets: readonly StoredPart[], relative: string): StoredPart[][] {
  const ofPath = secrets.filter(({ Spec: { Labels = {} } }) =>
    Labels[PACKED_LABEL] === relative && !(SUPERSEDED_LABEL in Labels)
  );
  return [...Map.groupBy(ofPath, numberOf).values()];
}

/** Of several copies with one content, one that is in use wins, so that no spec changes. */
function inUseFirst(copies: readonly StoredPart[][], usedIds: readonly string[]): StoredPart[][] {
  return [...copies.filter((copy) => usedIds.includes(copy[0]!.ID)), ...copies];
}

function findStoredCopy(
  pieces: readonly string[],
  copies: readonly StoredPart[][],
): StoredPart[] | undefined {
  return copies.find((copy) =>
    copy.length === pieces.length && copy.every((part, i) => part.Spec.Data === pieces[i])
  );
}

function newParts(
  pieces: readonly string[],
  { stack, relative, number }: { stack: string; relative: string; number: number },
): NewPart[] {
  const pathAsWord = relative.replaceAll(/^\W+/g, "").replaceAll(/\W+/g, "-")
    .slice(0, Math.max(0, NAME_CHARS - stack.length));
  return pieces.map((data, i) => ({
    kind: "secret",
    name: `${stack}_file.${number}.${pathAsWord}.${i}`,
    entry: { labels: { [PACKED_LABEL]: relative } },
    data,
  }));
}

/**
 * Only root can give a file to another user, so the files of a checkout belong to the person who
 * has made it. The containers must still see the owners that they had. Gives each entry the owner
 * that the stored copy has at the same path. A new entry gets the owner of the copy's root. All
 * archives are in base64.
 */
function withStoredOwners(packed: string, stored: string): string {
  const entries = unpack(Uint8Array.fromBase64(stored));
  const byPath = new Map(entries.map((entry) => [entry.path, entry]));
  const owned = unpack(Uint8Array.fromBase64(packed)).map((entry) => {
    const { uid, gid } = byPath.get(entry.path) ?? entries[0]!;
    return { ...entry, uid, gid };
  });
  return pack(owned).toBase64();
}
