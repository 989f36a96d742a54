/**
 * Merges compose files as plain YAML, with their `include` and `extends`, but without reading the
 * values into typed fields. `config` prints this where the typed form is impossible:
 * `${PORT:-8080}:80` is not a port until its variable is replaced.
 */
import { FleetError, kindOf } from "../../../base/errors.ts";
import { mapValues } from "../../../base/records.ts";
import { pathsWithin, withoutPaths } from "./reset_paths.ts";
import { Cursor, noRemarks } from "../yaml/cursor.ts";
import { parseDotEnv } from "../variables/env_file.ts";
import { Expansion } from "../yaml/expansion.ts";
import { type Include, localPath, MAX_INCLUDED_FILES, readIncludes } from "./include.ts";
import { interpolateFile, type Lookup } from "../variables/interpolate.ts";
import type { ComposeText, LoadOptions } from "./load.ts";
import { absolutePath, type BaseFolders, folderOf } from "../paths.ts";
import { isMapping, mappingOf, mergeWritten } from "./written_merge.ts";
import { parseYaml, type Source, type Value, type Values } from "../yaml/yaml_source.ts";

export interface WrittenOptions extends Pick<LoadOptions, "places" | "lookup" | "readText"> {
  readonly interpolate: boolean;
  /** If false, relative paths stay so, except in included or extended files of other folders. */
  readonly resolvesPaths: boolean;
}

/** Maximum length of an `extends` chain. */
const MAX_EXTENDS = 16;
/** Remote addresses, and paths that begin with a variable and so can be absolute. */
const NOT_RELATIVE = /^\$|^\w+:\/\/|^git@/;

/**
 * Returns the merged files as one plain YAML mapping.
 * @throws FleetError invalid for broken YAML, or an `include` or `extends` that leads nowhere
 */
export function writtenModel(texts: readonly ComposeText[], options: WrittenOptions) {
  return new Reader(options).readAll(texts, options.places, options.lookup);
}

class Reader {
  readonly #options: WrittenOptions;
  readonly #expansion = new Expansion();
  #included = 0;

  constructor(options: WrittenOptions) {
    this.#options = options;
  }

  async readAll(
    texts: readonly ComposeText[],
    places: BaseFolders,
    lookup: Lookup,
  ): Promise<Values> {
    let merged: Value = {};
    for (const { name, text } of texts) {
      const source = this.#parse(name, text, lookup);
      merged = mergeWritten(
        withoutPaths(merged, source.cleared),
        await this.#readFile(source, places, lookup),
      );
    }
    return mappingOf(merged);
  }

  #parse(name: string, text: string, lookup: Lookup): Source {
    const source = parseYaml(name, text, this.#expansion);
    return this.#options.interpolate
      ? { ...source, root: interpolateFile(source, lookup) }
      : source;
  }

  async #readFile(source: Source, places: BaseFolders, lookup: Lookup): Promise<Value> {
    const { include: _, ...file } = source.root;
    const services: Values = {};
    for (const [key, at] of topOf(source).child("services").entries()) {
      services[key] = await this.#readService(at, places, lookup, 0);
    }
    for (const section of ["secrets", "configs"].filter((key) => isMapping(file[key]))) {
      file[section] = mapValues(
        mappingOf(file[section]),
        (entry) => withFields(entry, { file: this.#resolver(places) }),
      );
    }
    let merged: Value = {};
    for (const entry of readIncludes(topOf(source).child("include"), places)) {
      const { name: _name, ...included } = await this.#readIncluded(entry, lookup);
      merged = mergeWritten(merged, included);
    }
    return mergeWritten(merged, { ...file, services });
  }

  async #readIncluded({ at, paths, folder, envFiles }: Include, outer: Lookup): Promise<Values> {
    const { readText, places } = this.#options;
    this.#included += paths.length;
    if (this.#included > MAX_INCLUDED_FILES) {
      at.fail(`more than ${MAX_INCLUDED_FILES} files are included in all`);
    }
    const own = new Map<string, string>();
    const lookup: Lookup = (name) => outer(name) ?? own.get(name);
    // Only the default file may be missing.
    for (const path of envFiles ?? [`${folder}/.env`]) {
      const text = await readText(path, "variables").catch((error) =>
        !envFiles && kindOf(error) === "not-found" ? "" : Promise.reject(error)
      );
      const values = parseDotEnv(path, text, lookup, undefined, { rules: "compose" });
      for (const [name, value] of values) own.set(name, value);
    }
    const texts: ComposeText[] = [];
    for (const name of paths) texts.push({ name, text: await readText(name, "compose") });
    return await this.readAll(texts, { ...places, folder }, lookup);
  }

  async #readService(
    at: Cursor,
    places: BaseFolders,
    lookup: Lookup,
    depth: number,
  ): Promise<Value> {
    const { extends: _, ...own } = mappingOf(withPaths(at.value, this.#resolver(places)));
    if (!at.isMap || at.child("extends").isNull) return own;
    const inherited = await this.#readBase(at.child("extends"), places, lookup, depth);
    return mergeWritten(withoutPaths(inherited, pathsWithin(at, at.source.cleared)), own);
  }

  /** The service that the `extends` key at `at` names. */
  async #readBase(at: Cursor, places: BaseFolders, lookup: Lookup, depth: number): Promise<Value> {
    if (depth >= MAX_EXTENDS) at.fail("the services extend one another without end");
    const key = (at.isMap ? at.child("service") : at).text();
    const namesFile = at.isMap && !at.child("file").isNull;
    const path = namesFile ? localPath(at.child("file"), places) : undefined;
    const source = path
      ? this.#parse(path, await this.#options.readText(path, "compose"), lookup)
      : at.source;
    const base = new Map(topOf(source).child("services").entries()).get(key);
    if (!base) throw new FleetError("invalid", `${at.place}: ${source.name} has no service ${key}`);
    const folder = path ? folderOf(path) : places.folder;
    return await this.#readService(base, { ...places, folder }, lookup, depth + 1);
  }

  /** Returns the function that makes the paths of a file in `places.folder` absolute. */
  #resolver(places: BaseFolders): Change {
    const isMainFolder = places.folder === this.#options.places.folder;
    if (isMainFolder && !this.#options.resolvesPaths) return (path) => path;
    return (path) =>
      typeof path !== "string" || NOT_RELATIVE.test(path) ? path : absolutePath(path, places);
  }
}

type Change = (value: Value) => Value;

const topOf = (source: Source): Cursor => new Cursor(source, [], source.root, noRemarks());

/** Applies to each field of a mapping the function of the same name. Other values stay. */
const withFields = (value: Value, changes: Readonly<Record<string, Change>>): Value =>
  isMapping(value)
    ? mapValues(value, (field, key) => Object.hasOwn(changes, key) ? changes[key]!(field) : field)
    : value;

/** Applies a change to each item of a list, or to a single value in its place. */
const forItems = (change: Change): Change => (value) =>
  Array.isArray(value) ? value.map(change) : change(value);

/** Applies `resolve` to every path on the host that a service names. */
function withPaths(service: Value, resolve: Change): Value {
  const mount: Change = (use) => {
    if (typeof use === "string") {
      // Resolves the start of a source such as `./data` or `~/data`, up to any variable in it.
      return use.replace(/^[.~][^:$]*(?=[:/])/, (source) => String(resolve(source)));
    }
    return mappingOf(use)["type"] === "bind" ? withFields(use, { source: resolve }) : use;
  };
  return withFields(service, {
    build: (build) =>
      withFields(isMapping(build) ? build : { context: build }, { context: resolve }),
    env_file: forItems((file) =>
      isMapping(file) ? withFields(file, { path: resolve }) : resolve(file)
    ),
    label_file: forItems(resolve),
    volumes: forItems(mount),
  });
}
