/**
 * Parses the text of one compose file into plain values, and remembers the line and column of each
 * for error messages. It expands anchors and merge keys within limits, and records the tags
 * `!reset` and `!override`.
 */
import {
  type Alias,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseDocument,
  Scalar,
  visit,
  type YAMLError,
} from "yaml";
import { FleetError } from "../../../base/errors.ts";
import { Expansion } from "./expansion.ts";
import { syntaxSentence } from "./yaml_error.ts";
import { scalarValue } from "./yaml_scalar.ts";

/** A value in a compose file. Whole numbers that a float cannot hold are bigints. */
export type Value = null | boolean | number | bigint | string | Value[] | Values;
export interface Values {
  [key: string]: Value;
}

/** The keys and list indexes that lead to a value, such as `["services", "web", "ports", 0]`. */
export type Path = readonly (string | number)[];

/** A parsed file that records the source position of every value. */
export interface Source {
  readonly name: string;
  readonly root: Values;
  /**
   * The key paths (such as `services.web.ports`) that are tagged `!reset` or `!override`. These
   * keys inherit no value from earlier files or through `extends`.
   */
  readonly cleared: readonly Path[];
  /**
   * The paths in `cleared` that still have a value, because a merge key (`<<`) in the same mapping
   * provides one.
   */
  readonly kept: readonly Path[];
  /** Counts the size of the stack against its limits. All files of a stack share it. */
  readonly expansion: Expansion;
  /** `name:line:column` of the deepest part of `path` that the file contains. */
  at(path: Path): string;
}

const MAX_BYTES = 4 * 1024 * 1024;
/**
 * Maximum number of values in one file after alias expansion: far more than in any real stack, and
 * far fewer than in an alias bomb.
 */
const MAX_VALUES = 100_000;
/** Maximum nesting depth of maps and lists. */
const MAX_DEPTH = 64;
const TOO_DEEP = `nested too deeply (at most ${MAX_DEPTH} levels)`;
const SEVERAL = "more than one document (---) in a file: use separate files, each with its own -c";
/**
 * Compose specification tags: `!reset` removes an earlier value, `!override` replaces it entirely.
 */
export const RESET = "!reset";
const OVERRIDE = "!override";

/**
 * Parses one YAML file, and expands anchors, aliases and merge keys. Rejects recursive aliases and
 * files that exceed the limits when expanded.
 * @throws FleetError invalid, with a message that begins with `name:line:column`
 */
export function parseYaml(name: string, text: string, expansion = new Expansion()): Source {
  if (text.length > MAX_BYTES) {
    throw new FleetError("invalid", `${name}: larger than ${MAX_BYTES} bytes`);
  }
  const lineCounter = new LineCounter();
  let document: Document.Parsed;
  try {
    document = parseText(text, lineCounter);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new FleetError("invalid", `${name}: ${TOO_DEEP}`);
  }
  const [error] = document.errors;
  if (error) {
    const where = `${name}:${placeText(lineCounter, error.pos[0])}`;
    throw new FleetError("invalid", `${where}: ${parserMessage(error)}`);
  }
  const reader = new Reader(name, document, lineCounter, expansion);
  const root = reader.read(document.contents, [], 0);
  if (root === null) throw new FleetError("invalid", `${name}: the file is empty`);
  if (typeof root !== "object" || Array.isArray(root)) {
    throw new FleetError("invalid", `${name}: top-level object must be a mapping`);
  }
  const { cleared, kept } = reader;
  return { name, root, cleared, kept, expansion, at: (path) => reader.at(path) };
}

/**
 * Parses every scalar as a string: `yaml_scalar.ts` then interprets `0440` or `yes` as Docker's
 * parser does.
 * @throws RangeError if the text is nested too deeply
 */
export function parseText(text: string, lineCounter = new LineCounter()): Document.Parsed {
  return parseDocument(withoutLoneReturns(text), {
    schema: "failsafe",
    lineCounter,
    prettyErrors: false,
    // The parser's own check takes quadratic time.
    uniqueKeys: false,
  });
}

/** A lone carriage return also ends a line, so it becomes a line feed. */
export const withoutLoneReturns = (text: string): string => text.replaceAll(/\r(?!\n)/g, "\n");

function parserMessage(error: YAMLError): string {
  if (/call stack/.test(error.message)) return TOO_DEEP;
  return error.code === "MULTIPLE_DOCS" ? SEVERAL : syntaxSentence(error);
}

function placeText(counter: LineCounter, offset: number): string {
  const { line, col } = counter.linePos(offset);
  return `${line}:${col}`;
}

const pathKey = (path: Path) => path.join("\0");

/** The node that each alias stands for. `Alias.resolve` would search the file for every alias. */
export function aliasTargets(document: Document): Map<Alias, Node | undefined> {
  const anchors = new Map<string, Node>();
  const targets = new Map<Alias, Node | undefined>();
  visit(document, {
    Node(_key, node, above) {
      // Each level of mappings adds a node and a pair. The reader refuses deeper values.
      if (above.length > 2 * (MAX_DEPTH + 1)) return visit.SKIP;
      if (isAlias(node)) targets.set(node, anchors.get(node.source));
      else if (node.anchor) anchors.set(node.anchor, node);
    },
  });
  return targets;
}

/** Walks the syntax tree of one file, and builds its values. */
class Reader {
  readonly cleared: Path[] = [];
  readonly kept: Path[] = [];
  readonly #name: string;
  readonly #targets: ReadonlyMap<Alias, Node | undefined>;
  readonly #expansion: Expansion;
  readonly #lineCounter: LineCounter;
  /** The `line:column` of each value, by its path. */
  readonly #places = new Map<string, string>();
  /** The YAML nodes currently being read. An alias to one of them would recurse for ever. */
  readonly #open = new Set<Node>();
  #values = 0;

  constructor(
    name: string,
    document: Document.Parsed,
    lineCounter: LineCounter,
    expansion: Expansion,
  ) {
    this.#name = name;
    this.#targets = aliasTargets(document);
    this.#expansion = expansion;
    this.#lineCounter = lineCounter;
  }

  at(path: Path): string {
    for (let length = path.length; length >= 0; length--) {
      const place = this.#places.get(pathKey(path.slice(0, length)));
      if (place !== undefined) return `${this.#name}:${place}`;
    }
    return this.#name;
  }

  read(node: unknown, path: Path, depth: number): Value {
    this.#values++;
    if (this.#values > MAX_VALUES) {
      this.#fail(node, `more than ${MAX_VALUES} values when its aliases are written out`);
    }
    if (depth > MAX_DEPTH) this.#fail(node, TOO_DEEP);
    if (isAlias(node)) return this.#readAlias(node, path, depth);
    if (node === null || node === undefined) return null;
    const tag = (node as Node).tag;
    if (tag === RESET || tag === OVERRIDE) {
      // `#readMap` handles a `!reset` after a key, so one that arrives here is misplaced.
      if (path.length === 0 || typeof path.at(-1) === "number" || tag === RESET) {
        this.#fail(node, `the tag ${tag} goes before the value of a key`);
      }
      this.cleared.push(path);
    }
    if (!this.#places.has(pathKey(path))) this.#recordPlace(path, node);
    if (isScalar(node)) return this.#scalar(node);
    this.#open.add(node as Node);
    try {
      if (isSeq(node)) {
        return node.items.map((item, i) => this.read(item, [...path, i], depth + 1));
      }
      if (isMap(node)) return this.#readMap(node.items, path, depth);
    } finally {
      this.#open.delete(node as Node);
    }
    return this.#fail(node, "this is neither a value, a list nor a mapping");
  }

  #readAlias(node: Alias, path: Path, depth: number): Value {
    const target = this.#targets.get(node);
    if (!target) {
      this.#fail(node, "there is no anchor before this alias: add it, or put the value in quotes");
    }
    if (this.#open.has(target)) {
      this.#fail(node, `the anchor &${node.source} contains itself`);
    }
    this.#recordPlace(path, node);
    return this.read(target, path, depth);
  }

  #readMap(items: readonly Pair[], path: Path, depth: number): Values {
    const own: Values = {};
    const merged: Values[] = [];
    const reset: string[] = [];
    const seen = new Set<unknown>();
    for (const { key: keyNode, value } of items) {
      if (isScalar(keyNode)) {
        if (seen.has(keyNode.value)) this.#fail(keyNode, "Map keys must be unique");
        seen.add(keyNode.value);
      }
      if (isMergeKey(keyNode)) {
        merged.push(...this.#mergeSources(value, path, depth));
        continue;
      }
      const resolved = isAlias(keyNode) ? this.#targets.get(keyNode) : keyNode;
      if (!isScalar(resolved)) this.#fail(keyNode, "a key must be a plain text");
      const name = resolved.source ?? String(resolved.value ?? "");
      const inner = [...path, name];
      this.#recordPlace(inner, keyNode);
      if ((value as Node | null)?.tag === RESET) {
        this.cleared.push(inner);
        reset.push(name);
        continue;
      }
      define(own, name, this.read(value, inner, depth + 1));
    }
    // The map's own keys take precedence over merged ones, and earlier merged maps over later ones.
    for (const values of merged) {
      for (const [name, value] of Object.entries(values)) {
        if (!Object.hasOwn(own, name)) define(own, name, value);
      }
    }
    for (const name of reset) if (Object.hasOwn(own, name)) this.kept.push([...path, name]);
    return own;
  }

  #mergeSources(node: unknown, path: Path, depth: number): Values[] {
    const value = this.read(node, path, depth + 1);
    const list = Array.isArray(value) ? value : [value];
    return list.map((item) => {
      if (item === null || typeof item !== "object" || Array.isArray(item)) {
        return this.#fail(node, "a merge key (<<) takes a mapping or a list of mappings");
      }
      return item;
    });
  }

  #scalar(node: Scalar): Value {
    const text = String(node.value ?? "");
    this.#count(node, text);
    const plain = node.type === undefined || node.type === Scalar.PLAIN;
    return plain && node.tag !== "tag:yaml.org,2002:str" ? scalarValue(text) : text;
  }

  #recordPlace(path: Path, node: unknown): void {
    const range = (node as { range?: readonly number[] } | null)?.range;
    const name = pathKey(path);
    this.#count(node, name);
    if (range) this.#places.set(name, placeText(this.#lineCounter, range[0] ?? 0));
  }

  #count(node: unknown, text: string): void {
    this.#expansion.add("characters", text.length, (message) => this.#fail(node, message));
  }

  #fail(node: unknown, message: string): never {
    const range = (node as { range?: readonly number[] } | null)?.range;
    const place = range ? `:${placeText(this.#lineCounter, range[0] ?? 0)}` : "";
    throw new FleetError("invalid", `${this.#name}${place}: ${message}`);
  }
}

/** Sets an own property. Unlike a plain assignment, this also works for the key `__proto__`. */
function define(target: Values, name: string, value: Value): void {
  Object.defineProperty(target, name, {
    value,
    enumerable: true,
    writable: true,
    configurable: true,
  });
}

function isMergeKey(node: unknown): boolean {
  return isScalar(node) && node.type === Scalar.PLAIN && node.source === "<<";
}
