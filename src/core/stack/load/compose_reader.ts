/** Reads the compose files of one project into a `StackFile`, and merges them in order. */

import { filterValues, mapValues } from "../../../base/records.ts";
import { readFileEntry, readNetwork, readVolume } from "../read/read_top_level.ts";
import { RULES_KEY } from "../rules.ts";
import type { ServiceEntry, StackFile } from "../stack_file.ts";
import { Cursor } from "../yaml/cursor.ts";
import { checkedEntries, FILE_KEYS } from "../yaml/keys.ts";
import type { Path, Source, Values } from "../yaml/yaml_source.ts";
import {
  type Include,
  MAX_INCLUDED_FILES,
  MAX_INCLUDES,
  readIncludes,
  withIncluded,
} from "./include.ts";
import { includedLookup, keepDataVariables } from "./included_variables.ts";
import { type ComposeText, type LoadContext, parseSource, readNamedFile } from "./load_context.ts";
import { mergeFiles } from "./merge.ts";
import { mergeComposeFiles } from "./merge_compose.ts";
import { withoutPaths } from "./reset_paths.ts";
import { ServiceReader } from "./service_reader.ts";

export class ComposeReader {
  readonly #context: LoadContext;
  readonly #services: ServiceReader;
  /** The chain of files that has included this project, outermost first. */
  readonly #includedBy: readonly string[];

  constructor(context: LoadContext, includedBy: readonly string[] = []) {
    this.#context = context;
    this.#services = new ServiceReader(context);
    this.#includedBy = includedBy;
  }

  /**
   * Reads the files and merges them, so that later files override earlier ones. A file resets a key
   * with `!reset` or `!override`, which drops the earlier value. The caller may merge further files
   * over the result; `outerResets` lists the key paths that those reset.
   */
  async readAll(
    texts: readonly ComposeText[],
    outerResets: readonly Path[] = [],
  ): Promise<StackFile> {
    const { options, state } = this.#context;
    const sources = texts.map(({ name, text }) => parseSource(this.#context, name, text));
    // An included project follows the rules of the project that includes it.
    if (this.#includedBy.length === 0) {
      for (const source of sources) this.#adoptRules(source);
    }
    const merge = state.rules === "compose" ? mergeComposeFiles : mergeFiles;
    let merged: StackFile | undefined;
    for (const [i, source] of sources.entries()) {
      // Before reading a compose file, drop the keys that a later file resets. Otherwise a file
      // named under such a key, for example under `env_file`, would still be opened.
      const resets = [...sources.slice(i + 1).flatMap((later) => later.cleared), ...outerResets];
      const root = withoutPaths(source.root, [...resets, ...emptyOverrides(source, merged)]);
      const file = await this.#readFile({ ...source, root }, resets);
      // `cleared` are the key paths that this file resets.
      merged = merged ? merge([withoutPaths(merged, source.cleared), file]) : file;
    }
    return withSourceFolders(merged!, options.places.folder);
  }

  /** A file can choose between the rules of Compose and of Swarm. The last choice counts. */
  #adoptRules(source: Source): void {
    const { state } = this.#context;
    const at = new Cursor(source, [], source.root, state.remarks).child(RULES_KEY);
    if (at.isNull) return;
    const word = at.text();
    if (word !== "compose" && word !== "swarm") return at.fail("must be compose or swarm");
    state.rules = word;
  }

  /** Reads one file with its includes. `resets` are the key paths that later files reset. */
  async #readFile(source: Source, resets: readonly Path[]): Promise<StackFile> {
    const { places } = this.#context.options;
    const { sources, remarks } = this.#context.state;
    sources.push(source);
    const sections = new Map(
      checkedEntries(new Cursor(source, [], source.root, remarks), FILE_KEYS),
    );
    const readSection = <T>(section: string, read: (at: Cursor) => T): Record<string, T> => {
      const entries = sections.get(section)?.entries() ?? [];
      return Object.fromEntries(entries.map(([key, at]) => [key, read(at)]));
    };

    const services: Record<string, ServiceEntry> = {};
    for (const [service, at] of sections.get("services")?.entries() ?? []) {
      services[service] = await this.#services.read(service, at, resets);
    }
    const version = sections.get("version");
    const name = sections.get("name");
    let file: StackFile = {
      ...(version ? { version: checkVersion(version) } : {}),
      ...(name ? { name: name.text() } : {}),
      services,
      networks: readSection("networks", readNetwork),
      volumes: readSection("volumes", readVolume),
      secrets: readSection("secrets", (at) => readFileEntry("secret", at, places)),
      configs: readSection("configs", (at) => readFileEntry("config", at, places)),
      extensions: filterValues(source.root, (_, key) => key.startsWith("x-")),
    };

    const includes = sections.get("include");
    if (!includes) return file;
    for (const include of readIncludes(includes, places)) {
      const included = await this.#readIncluded(source.name, include, resets);
      file = withIncluded(file, included, include.at);
    }
    return file;
  }

  async #readIncluded(
    includer: string,
    include: Include,
    resets: readonly Path[],
  ): Promise<StackFile> {
    const { options, state } = this.#context;
    const { at, paths, folder } = include;
    const chain = [...this.#includedBy, includer];
    if (paths.some((path) => chain.includes(path)) || chain.length > MAX_INCLUDES) {
      at.fail(`the files include one another without end: ${[...chain, ...paths].join(" -> ")}`);
    }
    state.includedCount += paths.length;
    if (state.includedCount > MAX_INCLUDED_FILES) {
      at.fail(`more than ${MAX_INCLUDED_FILES} files are included in all`);
    }

    const lookup = await includedLookup(this.#context, include);
    const texts: ComposeText[] = [];
    for (const path of paths) {
      texts.push({ name: path, text: await readNamedFile(this.#context, at, path, "compose") });
    }
    const ownOptions = { ...options, places: { ...options.places, folder }, lookup };
    const file = await new ComposeReader({ options: ownOptions, state }, chain).readAll(
      texts,
      resets,
    );
    // Its secrets and configs can take their data from its own variables, which are needed later.
    keepDataVariables(this.#context, at, file, lookup);
    return file;
  }
}

function checkVersion(at: Cursor): string {
  const text = typeof at.value === "number" ? String(at.value) : at.text();
  if (!/^[23](\.\d+)*$/.test(text)) {
    at.fail(`version "${text}" is not supported: write 2.x or 3.x, or leave the line out`);
  }
  return text;
}

/** Sets the context of each `build` to the project's folder, unless the `build` has a context. */
function withSourceFolders(file: StackFile, folder: string): StackFile {
  const withFolder = (entry: ServiceEntry) =>
    entry.build?.context === "" ? { ...entry, build: { ...entry.build, context: folder } } : entry;
  return { ...file, services: mapValues(file.services, withFolder) };
}

/**
 * The paths of services that an earlier file defines and that `source` lists without any key, as
 * after their lines were commented out. Such an entry changes nothing.
 */
function emptyOverrides(source: Source, earlier: StackFile | undefined): Path[] {
  const services = source.root["services"] as Values | null | undefined;
  return Object.keys(earlier?.services ?? {}).filter((name) => services?.[name] === null)
    .map((name) => ["services", name]);
}
