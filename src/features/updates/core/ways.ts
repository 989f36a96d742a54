/** How to take an update. Lines are found in the text, because the agent loads no YAML parser. */
import { IMAGE_LABEL } from "../../../core/stack/naming.ts";
import { imageVariable } from "../../../model/image_variable.ts";
import { REPO_LABEL } from "../../../model/repo_names.ts";
import { taggedImage } from "../../../model/tagged_image.ts";
import type { View } from "../../../model/view.ts";
import { currentVersions } from "../../stacks/model/parts.ts";
import { storedStack } from "../../stacks/model/revival.ts";
import type { Version } from "../../stacks/model/stack.ts";
import type { ServiceUpdates, Update } from "../model/outdated.ts";

/** Longer lines are ignored. */
const MAX_LINE_CHARS = 1_000;
const KEY = /^( *)["']?([\w.-]+)["']?:(?:\s+(?:&\S+\s+)?["']?([^\s"']*)|$)/;

interface ImageLine {
  readonly File?: string;
  readonly Line: number;
  /** The keys above it, such as `services web`. */
  readonly path: string;
  readonly value: string;
}

/** Adds a `Change` or a `Command` to each update. */
export function withWays(view: View, all: readonly ServiceUpdates[]): ServiceUpdates[] {
  const current = currentVersions(view);
  const read = new Map<string, ImageLine[]>();
  return all.map((one) => {
    if (one.Updates.length === 0) return one;
    const { Stack, Service, ID } = one;
    const version = current.get(Stack);
    const labels = view.get("service", ID)?.Spec.Labels;
    const written = labels?.[IMAGE_LABEL];
    if (!read.has(Stack)) read.set(Stack, version ? imageLines(version) : []);
    const key = Service.slice(Stack.length + 1);
    const changed = (update: Update): Update => {
      const { Kind, Image, Digest } = update;
      // The next deployment would undo a command, and start the old version on newer data.
      if (written && (Kind === "tag" || taggedImage(written) !== Image)) {
        const line = lineOf(read.get(Stack)!, `services ${key}`, written);
        const Value = Digest && written.includes("@") ? `${Image}@${Digest}` : Image;
        const place = line && { ...(line.File && { File: line.File }), Line: line.Line };
        const Command = version && !labels?.[REPO_LABEL] && safeCommand(view, version);
        const Change = { ...place, Value, ...imageVariable(line?.value ?? "", Value) };
        return { ...update, Change: { ...Change, ...(Command && { Command }) } };
      }
      const Command = version
        ? `fleet stack update ${update.Step === "major" ? "--major " : ""}${Stack}`
        : `fleet service update --image ${Image} ${Service}`;
      return { ...update, Command };
    };
    return { ...one, Updates: one.Updates.map(changed) };
  });
}

/** The service's own line, or else the only other one with its image, as behind an anchor. */
function lineOf(lines: readonly ImageLine[], path: string, written: string): ImageLine | undefined {
  const own = lines.find((line) => line.path === path);
  if (own && !own.value.startsWith("*")) return own;
  const equal = lines.filter(({ value }) => value === written);
  return equal.length === 1 ? equal[0] : own;
}

/** In the order in which files win: overrides from the last, the compose file, included files. */
function imageLines({ File, Overrides = [], Project }: Version): ImageLine[] {
  const files = (Project?.Files ?? []).filter(({ Secret }) => !Secret);
  const named = (name: string) =>
    linesIn(files.find(({ Name }) => Name === name)?.Value ?? "").map((line) => ({
      ...line,
      File: name,
    }));
  const others = files.map(({ Name }) => Name)
    .filter((name) => /\.ya?ml$/.test(name) && !Overrides.includes(name));
  return [...Overrides.toReversed().flatMap(named), ...linesIn(File), ...others.flatMap(named)];
}

function linesIn(text: string): ImageLine[] {
  const found: ImageLine[] = [];
  const above: { readonly depth: number; readonly key: string }[] = [];
  for (const [i, line] of text.split(/\r?\n/).entries()) {
    const [, indent, key, value = ""] = line.length > MAX_LINE_CHARS ? [] : KEY.exec(line) ?? [];
    if (indent === undefined || key === undefined) continue;
    while (above.length > 0 && above.at(-1)!.depth >= indent.length) above.pop();
    if (key === "image") {
      found.push({
        Line: i + 1,
        path: above.map(({ key }) => key).join(" "),
        value,
      });
    }
    above.push({ depth: indent.length, key });
  }
  return found;
}

/** Deploys the files safely, in the way in which they came. */
function safeCommand(view: View, { Stack, Folder }: Version): string {
  if (!Folder) return `fleet stack edit --safe ${Stack}`;
  return storedStack(view, Stack)?.Rules === "swarm"
    ? `fleet stack deploy --safe ${Stack}`
    : "fleet up --safe";
}
